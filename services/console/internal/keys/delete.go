package keys

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// deletion is a delete that the visitor is asked to confirm: of one key, or of all keys with a prefix.
type deletion struct {
	Key, Prefix string
	Count       int64
	Revision    int64  // the delete fails if any of the keys was written after this revision
	Store       string // the UID of the cluster that Revision belongs to
	Changed     bool   // a key was written meanwhile, so the delete must be confirmed again
	Changing    bool   // it is still the same store, so the page offers to delete the keys even if they are written again
}

var errNothingToDelete = &page.Error{Status: http.StatusNotFound, Title: "Nothing to delete", Text: "It was already deleted, or has expired.", Lasts: true}

func DeletePage(v *page.Visit) error {
	d := &deletion{Key: v.Query("key"), Prefix: v.Query("prefix")}
	if (d.Key == "") == (d.Prefix == "") {
		return page.BadRequest("The URL is missing a key or prefix.")
	}
	if v.R.Method == http.MethodPost {
		revision, err := strconv.ParseInt(v.R.PostFormValue("revision"), 10, 64)
		if err != nil {
			return page.BadRequest("The form is missing its revision: reload the page.")
		}
		at, err := d.delete(v, v.R.PostFormValue("store"), revision, v.R.PostFormValue("do") == "force")
		if err != nil {
			return err
		}
		if at != 0 {
			http.Redirect(v.W, v.R, d.nextPage(at), http.StatusSeeOther)
			return nil
		}
		d.Changed, d.Changing = true, d.Store == v.R.PostFormValue("store")
	}
	if err := d.count(v); err != nil {
		return err
	}
	if d.Count == 0 {
		return errNothingToDelete
	}
	status := http.StatusOK
	if d.Changed {
		status = http.StatusConflict
	}
	v.Show(status, "delete", "Delete", d)
	return nil
}

func (d *deletion) span() client.Span {
	if d.Key != "" {
		return client.Key(d.Key)
	}
	return client.Prefix(d.Prefix)
}

// count reads how many keys there are to delete, and as of which store and revision.
func (d *deletion) count(v *page.Visit) error {
	req, resp := &kvpb.RangeRequest{Key: []byte(d.Key), CountOnly: true}, new(kvpb.RangeResponse)
	if d.Key == "" {
		req.Key, req.RangeEnd = []byte(d.Prefix), keyspace.PrefixEnd([]byte(d.Prefix))
	}
	from, err := v.Exchange(v.Ctx, api.SubjectRange, req, resp)
	d.Count, d.Revision, d.Store = resp.Count, resp.Revision, from.ClusterUID
	return err
}

// delete deletes the keys, unless the store has been replaced, or one of them was written after the given revision and force is
// not set. It returns the revision of the delete, or 0 if it was not made.
func (d *deletion) delete(v *page.Visit, store string, revision int64, force bool) (at int64, err error) {
	if err := d.count(v); err != nil || (store != "" && d.Store != "" && d.Store != store) {
		return 0, err
	}
	newest := client.ModRevision(d.Key)
	if d.Key == "" {
		newest = client.ModRevision(d.Prefix).Every()
	}
	txn := v.Txn()
	if !force {
		txn.If(newest.Less(revision + 1))
	}
	v.Acting()
	r, err := txn.Then(client.DeleteRange(d.span())).Commit(v.Ctx)
	if errors.Is(err, client.ErrTooLarge) {
		return 0, &page.Error{Status: http.StatusRequestEntityTooLarge, Title: "Too many keys to delete at once", Lasts: true, Cause: page.Cause(err),
			Text: "Delete one subfolder at a time, or use kvorum del --prefix --parts."}
	}
	if err != nil || !r.Succeeded {
		return 0, err
	}
	if !r.Omitted && r.Results[0].Delete.Deleted == 0 {
		return 0, errNothingToDelete
	}
	return r.Revision, nil
}

// nextPage returns the URL to show after a delete at the given revision: the parent folder, with a link to undo the delete.
func (d *deletion) nextPage(revision int64) string {
	what := "deleted-key"
	if d.Key == "" {
		what = "deleted-prefix"
	}
	return page.Href("/keys", "prefix", parent(d.Key+d.Prefix), what, d.Key+d.Prefix, "before", revision-1)
}

// deleted is a key or folder that was deleted, with the page that previews its undo.
type deleted struct{ Name, Undo string }

// justDeleted returns the key or folder that was deleted if the request's URL came from deletion.nextPage, and otherwise nil. The
// result links to an undo that keeps the keys that were written after the delete.
func justDeleted(v *page.Visit) *deleted {
	for _, what := range []string{"key", "prefix"} {
		if name := v.Query("deleted-" + what); name != "" {
			return &deleted{Name: name, Undo: page.Href("/undo", what, name, "revision", v.Query("before"), "only-deleted", "on")}
		}
	}
	return nil
}

// parent is the folder of a key or folder.
func parent(key string) string {
	list := page.Crumbs(key)
	if n := len(list); n > 0 && list[n-1].Prefix == key {
		list = list[:n-1]
	}
	if len(list) == 0 {
		return ""
	}
	return list[len(list)-1].Prefix
}
