package console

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
)

// crumb is one of the folders in the breadcrumb trail of a key.
type crumb struct{ Name, Prefix string }

// crumbs returns the folders that contain a key. For a prefix that ends with a slash, the last one is the prefix itself.
func crumbs(key string) (list []crumb) {
	for begin := 0; ; {
		skip := 0
		if begin == 0 && strings.HasPrefix(key, "/") {
			skip = 1
		}
		i := strings.IndexByte(key[begin+skip:], '/')
		if i < 0 {
			return list
		}
		end := begin + skip + i + 1
		list = append(list, crumb{key[begin:end], key[:end]})
		begin = end
	}
}

// nameOf returns a key without its folders.
func nameOf(key string) string {
	if list := crumbs(key); len(list) > 0 {
		return key[len(list[len(list)-1].Prefix):]
	}
	return key
}

type keysView struct {
	*listing
	Crumbs  []crumb
	Typed   string // the text in the search field
	Paged   bool   // this is not the first page
	Denied  bool   // the user may read only Spans
	Spans   []readable
	May     *rights
	Deleted *deleted // what the visitor has just deleted

	Contains string
	Values   bool // the search includes values
	Found    *found
}

func keysPage(v *visit) error {
	prefix, from := v.query("prefix"), v.query("from")
	view := keysView{listing: &listing{Prefix: prefix}, Crumbs: crumbs(prefix), Paged: from != "", Values: v.query("values") != ""}
	view.Contains = v.query("text")
	if display.IsText([]byte(prefix)) {
		view.Typed = prefix
	}
	view.Deleted = justDeleted(v)
	if view.Contains != "" {
		var err error
		if view.Found, err = search(v, newScan(view.Values), prefix, from, view.Contains); err != nil {
			return err
		}
		return v.ok("keys", "Search", view)
	}
	var err error
	if view.May, err = v.rights(); err != nil {
		return err
	}
	l, err := list(v.ctx, v.Client, prefix, from)
	view.Denied = errors.Is(err, client.ErrPermissionDenied)
	if view.Denied {
		view.Spans = readableBy(view.May)
		return v.ok("keys", "Keys", view)
	}
	if err != nil {
		return err
	}
	measuring, cancel := context.WithTimeout(v.ctx, sizesPatience)
	defer cancel()
	l.measure(measuring, v.Client)
	view.listing = l
	title := "Keys"
	if prefix != "" {
		title = display.Flat(prefix)
	}
	return v.ok("keys", title, view)
}

// readable is a key, prefix or range that a user may read.
type readable struct {
	Key    string
	Prefix bool // it is all keys that begin with Key
	End    string
}

// readableBy returns the ranges that a user with restricted rights can browse.
func readableBy(r *rights) (spans []readable) {
	for _, role := range r.roles {
		for _, p := range role.GetPermissions() {
			if p.GetAccess() != client.MayWrite {
				key, end := string(p.GetKey()), string(p.GetRangeEnd())
				spans = append(spans, readable{key, end != "" && end == endOf(key), end})
			}
		}
	}
	return spans
}

type keyView struct {
	client.KeyValue
	Crumbs []crumb
	Name   string
	Shown  display.View
	NATS   natsView
	May    *rights
	Left   time.Duration // the time left on the lease or on the key's time to live
	AtMost bool          // Left is the full time to live, because the leader did not report the remaining time
	Gone   bool          // the key does not exist
}

// natsView says how a stock NATS client reaches a key.
type natsView struct {
	Subject  string // empty if the key does not fit into a subject
	Commands string
}

func natsViewOf(c *client.Client, key string) natsView {
	quoted := func(s string) string { return "'" + strings.ReplaceAll(c.Subject(s), "'", `'\''`) + "'" }
	events, _ := subject.Event([]byte(key))
	subscribe := "nats sub " + quoted(api.SubjectWatch+events)
	tokens, err := subject.Encode([]byte(key))
	if err != nil {
		return natsView{Commands: subscribe}
	}
	return natsView{Subject: tokens, Commands: "nats req --raw " + quoted(api.SubjectGet+tokens) + " ''\n" + subscribe}
}

func keyPage(v *visit) error {
	key := v.query("key")
	if key == "" {
		return badRequest("The URL is missing a key.")
	}
	r, err := v.rights()
	if err != nil {
		return err
	}
	view := keyView{KeyValue: client.KeyValue{Key: key}, May: r, Crumbs: crumbs(key), Name: nameOf(key), NATS: natsViewOf(v.Client, key)}
	kv, err := v.Get(v.ctx, key)
	switch {
	case errors.Is(err, client.ErrNotFound):
		view.Gone = true
		v.show(http.StatusNotFound, "key", display.Flat(key), view)
		return nil
	case err != nil:
		return err
	}
	view.KeyValue, view.Shown, view.Left = kv, display.Show(key, kv.Value).View(), kv.TTL
	if kv.Lease != 0 {
		lease, err := v.LeaseInfo(v.ctx, kv.Lease, false)
		if err != nil && api.KindOf(err) != api.KindLeaseNotFound { // the lease may have just ended
			return err
		}
		view.Left = lease.Left
	} else if kv.TTL != 0 {
		timer, err := v.TimeLeft(v.ctx, key)
		view.AtMost = err != nil || timer.TTL != kv.TTL
		if !view.AtMost {
			view.Left = timer.Left
		}
	}
	return v.ok("key", display.Flat(key), view)
}

// valueFile serves the raw value of a key as a download.
func valueFile(v *visit) error {
	kv, err := v.Get(v.ctx, v.query("key"))
	if err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "application/octet-stream")
	named := mime.FormatMediaType("attachment", map[string]string{"filename": display.Flat(nameOf(kv.Key))})
	v.w.Header().Set("Content-Disposition", cmp.Or(named, "attachment"))
	_, _ = v.w.Write(kv.Value) // fails only if the client has disconnected
	return nil
}
