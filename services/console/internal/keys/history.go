package keys

import (
	"crypto/rand"
	"errors"
	"math"
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

type historyView struct {
	*keyHistory
	Key     string
	Name    string
	Crumbs  []page.Crumb
	Paged   bool   // the list does not begin with the newest version
	From    string // if Paged, the revision at which it begins
	Current int64
	// Ephemeral says that the key or the chosen version has a lease or TTL, so a restore needs confirmation.
	Ephemeral bool
	ID        string
	Root      bool // the user may purge
	May       *page.Rights
	Changed   bool // somebody has written the key since the page was shown

	Of      version             // the chosen version
	Before  *display.Comparison // what the chosen version changed; nil if the version before it is no longer stored
	Restore *display.Comparison // what restoring it would change; nil if it is the current version or a delete
}

func HistoryPage(v *page.Visit) error {
	view := historyView{Key: v.Query("key"), ID: rand.Text()}
	if view.Key == "" {
		return page.BadRequest("The URL is missing a key.")
	}
	view.Crumbs, view.Name = page.Crumbs(view.Key), nameOf(view.Key)
	now, err := v.Range(v.Ctx, client.Key(view.Key))
	if err != nil {
		return err
	}
	current := version{Deleted: true}
	if len(now.KVs) > 0 {
		current = version{KeyValue: now.KVs[0], Revision: now.KVs[0].ModRevision}
	}
	r, err := v.Rights()
	if err != nil {
		return err
	}
	view.Current, view.Root, view.May = current.ModRevision, r.Root, r
	status := http.StatusOK
	if v.R.Method == http.MethodPost {
		done, err := putBack(v, current)
		if done || err != nil {
			return err
		}
		status, view.Changed = http.StatusConflict, true
	}
	from := now.Revision
	if n, err := strconv.ParseInt(v.Query("from"), 10, 64); err == nil && n > 0 && n < from {
		from, view.Paged, view.From = n, true, v.Query("from")
	}
	if view.keyHistory, err = storedPast(v.Ctx, v.Client, view.Key, from); err != nil {
		return err
	}
	if len(view.Versions) == 0 {
		return v.OK("history", "History of "+display.Flat(view.Key), view)
	}
	of, err := strconv.ParseInt(v.Query("revision"), 10, 64)
	if err != nil || of < 1 || of > now.Revision {
		of = view.Versions[0].Revision
	}
	if err := view.choose(v, of, current); err != nil {
		return err
	}
	v.Show(status, "history", "History of "+display.Flat(view.Key), view)
	return nil
}

// choose selects a version, and compares it with the previous and the current version.
func (view *historyView) choose(v *page.Visit, of int64, current version) (err error) {
	var before *version
	if view.Of, before, err = storedChange(v.Ctx, v.Client, view.Key, of); err != nil {
		return err
	}
	if view.Of.Purged {
		return nil
	}
	if before != nil {
		view.Before = new(display.Compare(view.Key, before.content(), view.Of.content()))
	}
	if !view.Of.Deleted && view.Of.Revision != current.Revision {
		c := display.Compare(view.Key, current.content(), view.Of.content())
		view.Restore, view.Ephemeral = &c, current.Ephemeral() || view.Of.Ephemeral()
	}
	return nil
}

// putBack restores an earlier value of a key. It returns false if the key has changed since the page was shown, unless the visitor
// has chosen to continue regardless.
func putBack(v *page.Visit, current version) (done bool, err error) {
	revision, err := strconv.ParseInt(v.Query("revision"), 10, 64)
	if err != nil || revision < 1 || revision == math.MaxInt64 {
		return false, page.BadRequest("The URL is missing a revision.")
	}
	force := v.R.PostFormValue("do") == "force"
	if !force && v.R.PostFormValue("current") != strconv.FormatInt(current.ModRevision, 10) {
		return false, nil
	}
	old, _, err := storedChange(v.Ctx, v.Client, v.Query("key"), revision)
	if err != nil {
		return false, err
	} else if old.Deleted || old.Purged || old.Revision != revision {
		return false, page.BadRequest("That revision did not write a value of this key, or is no longer stored.")
	}
	if (current.Ephemeral() || old.Ephemeral()) && v.R.PostFormValue("include-ephemeral") == "" {
		return false, errEphemeral
	}
	if !current.Ephemeral() { // keep the old lease or TTL, so that an ephemeral version does not become permanent
		current.Lease, current.TTL = old.Lease, old.TTL
	}
	e := edit{Key: old.Key, Value: old.Value, ID: v.R.PostFormValue("id"), force: force}
	e.take(current.KeyValue)
	err = e.write(v)
	if errors.Is(err, client.ErrCompareFailed) {
		return false, nil
	}
	if errors.Is(err, client.ErrLeaseNotFound) {
		return false, errLeaseEnded
	}
	if err == nil {
		http.Redirect(v.W, v.R, page.Href("/history", "key", old.Key), http.StatusSeeOther)
	}
	return err == nil, err
}

var errEphemeral = &page.Error{Status: http.StatusConflict, Title: "Nothing was restored", Text: "The key or this version has a lease or TTL. Go back and select \"Include ephemeral key\" to restore it.", Lasts: true}

var errLeaseEnded = &page.Error{Status: http.StatusConflict, Title: "Nothing was restored", Text: "The lease of this version has ended.", Lasts: true}
