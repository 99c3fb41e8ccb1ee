package keys

import (
	"cmp"
	"context"
	"errors"
	"mime"
	"net/http"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// nameOf returns a key without its folders.
func nameOf(key string) string {
	if list := page.Crumbs(key); len(list) > 0 {
		return key[len(list[len(list)-1].Prefix):]
	}
	return key
}

type keysView struct {
	*listing
	Crumbs  []page.Crumb
	Field   page.PrefixField
	Paged   bool // this is not the first page
	Denied  bool // the user may read only Spans
	Spans   []readable
	May     *page.Rights
	Deleted *deleted // what the visitor has just deleted

	Contains string
	Values   bool // the search includes values
	Found    *found
	Continue string // the address at which an unfinished search continues
}

func ListPage(v *page.Visit) error {
	prefix, field := v.Prefix()
	from := v.Query("from")
	view := keysView{listing: &listing{Prefix: prefix}, Crumbs: page.Crumbs(prefix), Paged: from != "", Values: v.Query("values") != ""}
	view.Contains, view.Field = v.Query("text"), field
	view.Deleted = justDeleted(v)
	if view.Contains != "" {
		var err error
		if view.Found, err = search(v, page.NewScan(view.Values), prefix, from, view.Contains); err != nil {
			return err
		}
		view.Continue = v.Here("from", view.Found.Next)
		return v.OK("keys", "Search", view)
	}
	var err error
	if view.May, err = v.Rights(); err != nil {
		return err
	}
	l, err := list(v.Ctx, v.Client, prefix, from)
	view.Denied = errors.Is(err, client.ErrPermissionDenied)
	if view.Denied {
		view.Spans = readableBy(view.May)
		return v.OK("keys", "Keys", view)
	}
	if err != nil {
		return err
	}
	measuring, cancel := context.WithTimeout(v.Ctx, sizesPatience)
	defer cancel()
	l.measure(measuring, v.Client)
	view.listing = l
	title := "Keys"
	if prefix != "" {
		title = display.Flat(prefix)
	}
	return v.OK("keys", title, view)
}

// readable is a key, prefix or range that a user may read.
type readable struct {
	Key    string
	Prefix bool // it is all keys that begin with Key
	End    string
}

// readableBy returns the ranges that a user with restricted rights can browse.
func readableBy(r *page.Rights) (spans []readable) {
	for _, role := range r.Roles {
		for _, p := range role.GetPermissions() {
			if p.GetAccess() != client.MayWrite {
				key, end := string(p.GetKey()), string(p.GetRangeEnd())
				spans = append(spans, readable{key, end != "" && end == page.EndOf(key), end})
			}
		}
	}
	return spans
}

type keyView struct {
	client.KeyValue
	Crumbs []page.Crumb
	Name   string
	Shown  display.View
	NATS   natsView
	May    *page.Rights
	Left   time.Duration // the time left on the lease or on the key's time to live
	AtMost bool          // Left is the full time to live, because the leader did not report the remaining time
	Gone   bool          // the key does not exist
}

// natsView says how a stock NATS client reaches a key.
type natsView struct {
	Subject  string // empty if the key does not fit into a subject
	Commands []string
	TLS      bool
}

func natsViewOf(v *page.Visit, key string) natsView {
	quoted := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	nats := "nats"
	if server := v.Conn().ConnectedUrlRedacted(); server != "" {
		nats += " --server " + quoted(server)
	}
	if v.UserName != "" {
		nats += " --user=" + quoted(v.UserName) + ` --password="$NATS_PASSWORD"`
	}
	view := natsView{TLS: v.Conn().TLSRequired()}
	if tokens, err := subject.Encode([]byte(key)); err == nil {
		view.Subject, view.Commands = tokens, []string{nats + " req --raw " + quoted(v.Subject(api.SubjectGet+tokens)) + " ''"}
	}
	events, _ := subject.Event([]byte(key))
	view.Commands = append(view.Commands, nats+" sub "+quoted(v.Subject(api.SubjectWatch+events)))
	return view
}

func KeyPage(v *page.Visit) error {
	key := v.Query("key")
	if key == "" {
		return page.BadRequest("The URL is missing a key.")
	}
	r, err := v.Rights()
	if err != nil {
		return err
	}
	view := keyView{Key: key, May: r, Crumbs: page.Crumbs(key), Name: nameOf(key), NATS: natsViewOf(v, key)}
	kv, err := v.Get(v.Ctx, key)
	switch {
	case errors.Is(err, client.ErrNotFound):
		view.Gone = true
		v.Show(http.StatusNotFound, "key", display.Flat(key), view)
		return nil
	case err != nil:
		return err
	}
	view.KeyValue, view.Shown, view.Left = kv, display.Show(key, kv.Value).View(), kv.TTL
	if kv.Lease != 0 {
		lease, err := v.LeaseInfo(v.Ctx, kv.Lease, false)
		if err != nil && api.KindOf(err) != api.KindLeaseNotFound { // the lease may have just ended
			return err
		}
		view.Left = lease.Left
	} else if kv.TTL != 0 {
		timer, err := v.TimeLeft(v.Ctx, key)
		view.AtMost = err != nil || timer.TTL != kv.TTL
		if !view.AtMost {
			view.Left = timer.Left
		}
	}
	return v.OK("key", display.Flat(key), view)
}

// ValueFile serves the raw value of a key as a download.
func ValueFile(v *page.Visit) error {
	if v.Refreshing() { // the download has failed, and its error page needs a page to replace it
		return KeyPage(v)
	}
	kv, err := v.Get(v.Ctx, v.Query("key"))
	if err != nil {
		return err
	}
	v.W.Header().Set("Content-Type", "application/octet-stream")
	named := mime.FormatMediaType("attachment", map[string]string{"filename": display.Flat(nameOf(kv.Key))})
	v.W.Header().Set("Content-Disposition", cmp.Or(named, "attachment"))
	_, _ = v.W.Write(kv.Value) // fails only if the client has disconnected
	return nil
}
