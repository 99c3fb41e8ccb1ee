package keys

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/internal/input/syntax"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// edit is a visitor's change of a key's value. It is saved in two steps: a preview, and then a write of exactly the previewed
// value, if nobody else has changed the key. Repeating a save after a lost reply writes only once.
type edit struct {
	Prefix   string // the folder of a new key
	Name     string // the rest of a new key, after Prefix
	Key      string
	New      bool  // the visitor names the key
	Revision int64 // the mod revision that the edit is based on; 0 for a new key
	Value    []byte
	Hex      bool   // the value is typed as hex digits
	Field    string // the text in the form's value field
	CRLF     bool   // lines end as on Windows
	TTL      string
	Lease    int64
	Note     string
	Reviewed string // the result of edit.sum for the last preview
	ID       string // the message id of the save, so that a repeat writes only once

	force bool // the save overwrites whatever the key has by then

	Diff     *display.Comparison // what saving would change
	Theirs   *display.Comparison // what somebody else has changed meanwhile
	Conflict bool
	Exists   bool // the name of a new key is taken
	Gone     bool // somebody else has deleted the key
	Missing  bool // the key did not exist when the editor was opened
	Unsaved  bool // there is something to save
	Wrong    string
	Invalid  bool   // Wrong is a syntax error in the value, which can be saved anyway
	Warning  string // a warning about the name of a new key
	Expiry   string // how saving would change the key's lease or time to live
	Bucket   string // which settings of the key's bucket do not apply to the save
	Again    bool   // saving the previewed edit failed, and may be retried
	JSON     bool   // the value is JSON, so it can be formatted
}

func editOf(v *page.Visit) *edit {
	return &edit{Prefix: v.Query("prefix"), Key: v.Query("key"), New: v.Query("key") == ""}
}

// saves reports whether the submitted form asks to write the key.
func saves(v *page.Visit) bool {
	return v.R.PostForm.Get("do") == "save" || v.R.PostForm.Get("do") == "force"
}

func EditPage(v *page.Visit) error {
	e := editOf(v)
	if v.R.Method == http.MethodGet {
		return e.begin(v)
	}
	if err := v.R.ParseForm(); err != nil {
		return err
	}
	e.Wrong = e.read(v.R.PostForm)
	if e.Wrong != "" {
		v.Show(http.StatusBadRequest, "edit", "Edit", e)
		return nil
	}
	if v.R.PostForm.Get("do") == "format" {
		if e.JSON {
			e.setValue([]byte(display.Show(e.Key, e.Value).Text))
		} else if !e.Hex {
			e.Wrong = display.InvalidValue(syntax.Check(syntax.JSON, e.Value))
		}
		return v.OK("edit", "Edit", e)
	}
	if saves(v) && e.Reviewed == e.sum() {
		e.force = v.R.PostForm.Get("do") == "force"
		err := e.save(v)
		if !errors.Is(err, client.ErrCompareFailed) {
			return err
		}
	}
	return e.review(v)
}

// KeepEdit shows the form of a failed edit again, with the visitor's input, so that the input is not lost.
func KeepEdit(v *page.Visit, t *page.Error) bool {
	e := editOf(v)
	if v.Site.ReadOnly || v.R.ParseForm() != nil || !v.R.PostForm.Has("value") {
		return false
	}
	t.Uncertain = false // a repeated save writes only once
	valid := e.read(v.R.PostForm) == ""
	e.Wrong, e.Again = t.Sentence(), valid && saves(v) && (!t.Lasts || t.Status == http.StatusUnauthorized)
	v.Show(t.Status, "edit", "Edit", e)
	return true
}

// begin shows the form with the key's current value. It also shows the form for a key that does not exist, because the browser may
// have a draft from before the key was deleted.
func (e *edit) begin(v *page.Visit) error {
	if e.Key != "" {
		kv, err := v.Get(v.Ctx, e.Key)
		e.Missing = errors.Is(err, client.ErrNotFound)
		if err != nil && !e.Missing {
			return err
		}
		r, err := v.Rights()
		if err != nil {
			return err
		}
		if !r.MayChange(e.Key) {
			return errMayNotChange
		}
		e.take(kv)
		e.setValue(kv.Value)
	}
	if e.Missing {
		v.Show(http.StatusNotFound, "edit", "Edit", e)
		return nil
	}
	return v.OK("edit", "Edit", e)
}

// review shows what saving would change, and what somebody else has changed since the edit
// began.
func (e *edit) review(v *page.Visit) error {
	var before []byte
	kv, err := v.Get(v.Ctx, e.Key)
	switch {
	case err == nil:
		before = display.Content(kv)
	case !errors.Is(err, client.ErrNotFound):
		return err
	}
	if e.New { // the form may have the revision and lease of a key whose name the visitor has tried before
		e.Revision, e.Lease = 0, 0
	}
	status, leased := http.StatusOK, e.Lease
	if kv.ModRevision != e.Revision {
		status, e.Conflict, e.Gone, e.Exists = http.StatusConflict, true, before == nil, e.Revision == 0
		if e.Theirs, err = e.theirs(v, before); err != nil {
			return err
		}
		e.Revision, e.Lease = kv.ModRevision, kv.Lease
	}
	if e.TTL != "" { // a typed time to live replaces a lease that somebody else has attached
		e.Lease = 0
	}
	diff := display.Compare(e.Key, before, append([]byte{}, e.Value...))
	ttl, _ := input.ParseDuration(e.TTL) // edit.read has validated e.TTL
	e.Diff, e.Unsaved = &diff, !diff.Same || ttl != kv.TTL
	if was, will := display.Expiry(kv.Lease, kv.TTL), display.Expiry(e.Lease, ttl); was != will || e.Lease != leased {
		e.Expiry = "The key will have " + will + "."
		if before != nil {
			e.Expiry += " It now has " + was + "."
		}
	}
	e.Wrong = display.InvalidValue(syntax.CheckEdit(e.Key, before, e.Value))
	e.Invalid = e.Wrong != ""
	if before == nil {
		e.Warning = cmp.Or(e.nameWarning(), input.KeyWarning(e.Key))
	}
	if e.Bucket, err = bucketNote(v, e.Key, len(e.Value), e.Lease != 0 || ttl != 0); err != nil {
		return err
	}
	e.Reviewed, e.ID = e.sum(), rand.Text()
	v.Show(status, "edit", "Edit", e)
	return nil
}

// theirs returns what others have changed since the edit began, or nil if that revision is compacted.
func (e *edit) theirs(v *page.Visit, now []byte) (*display.Comparison, error) {
	var began []byte
	if e.Revision > 0 {
		kv, err := v.Get(v.Ctx, e.Key, client.AtRevision(e.Revision))
		if errors.Is(err, client.ErrCompacted) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		began = display.Content(kv)
	}
	return new(display.Compare(e.Key, began, now)), nil
}

// save writes the previewed value, and redirects to the key's page.
func (e *edit) save(v *page.Visit) error {
	err := e.write(v)
	if err == nil {
		http.Redirect(v.W, v.R, page.Href("/key", "key", e.Key), http.StatusSeeOther)
	}
	return err
}

// write puts the key's new value. A put also replaces the lease or time to live, so write sets those again.
func (e *edit) write(v *page.Visit) error {
	ttl, _ := input.ParseDuration(e.TTL) // edit.read has validated e.TTL
	opts := []client.WriteOption{client.MsgID(e.ID)}
	if !e.force {
		opts = append(opts, client.IfRevision(e.Revision))
	}
	if e.Lease != 0 {
		opts = append(opts, client.WithLease(e.Lease))
	} else {
		opts = append(opts, client.WithTTL(ttl))
	}
	v.Acting()
	_, err := v.Put(client.WithNote(v.Ctx, e.Note), e.Key, e.Value, opts...)
	return err
}

var errMayNotChange = &page.Error{Status: http.StatusForbidden, Title: "Permission denied", Text: "Your user may read this key, but not change it.", Lasts: true}
