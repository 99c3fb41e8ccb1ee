package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

var UndoForm = page.Form{
	Title: "Revert changes", Text: "Restores this key or folder to an earlier revision or time.",
	Button: "Revert", Danger: true, Previews: true, Back: "/keys", About: "prefix", Load: loadUndo,
	Fields: []page.Field{
		{Name: "to", Label: "Restore to", Hint: `A revision, "2 hours ago", "yesterday 14:00" or 2026-12-25 14:00.`, Zoned: true},
		{Name: "below", Label: "Only keys that begin with", Hint: "Leave it empty to undo the whole revision. It is required if you may not read all keys, or if the revision is compacted."},
		{Name: "only-deleted", Label: "Only restore deleted keys, and leave existing keys as they are", Type: page.FieldCheckbox},
		{Name: "continue", Label: "Finish an interrupted undo: accept keys that already have their earlier state", Type: page.FieldCheckbox},
		{Name: "include-ephemeral", Label: "Include keys with a lease or TTL", Type: page.FieldCheckbox},
		page.NoteField,
		page.ZoneField,
		// The revision and the time of the preview, so that the undo is the one that was previewed.
		{Name: "previewed-revision", Type: page.FieldHidden},
		{Name: "previewed-time", Type: page.FieldHidden},
	},
}

// undo restores a key or prefix to an earlier moment, or reverts one revision.
type undo struct {
	span        client.Span
	then        input.Moment
	onlyDeleted bool // keys that exist are neither overwritten nor deleted
	onlyNext    bool // only the one revision that follows the field then is reverted
	resume      bool // with onlyNext, keys that already have their earlier state are no conflict
	ephemeral   bool // keys with a lease or TTL are included
	overwrites  bool // keys are restored even if they are written meanwhile
	skipped     int
	warning     string // about the first key whose earlier state cannot be restored
}

func loadUndo(v *page.Visit, f *page.FormView) error {
	if v.Query("only-deleted") != "" {
		f.Initial("only-deleted", "on")
		f.Title, f.Button = "Undo a delete", "Undo"
	}
	u := &undo{onlyDeleted: f.Has("only-deleted"), onlyNext: v.Query("only-next") != "", ephemeral: f.Has("include-ephemeral")}
	if u.onlyNext {
		return u.loadRevision(v, f)
	}
	f.Omit("below", "continue")
	switch key, prefix := v.Query("key"), v.Query("prefix"); {
	case (key == "") == (prefix == ""):
		return page.BadRequest("The URL is missing a key or prefix.")
	case key != "":
		u.span, f.Subject, f.Back = client.Key(key), key, page.Href("/history", "key", key)
	default:
		u.span, f.Back = client.Prefix(prefix), page.Href("/keys", "prefix", prefix)
	}
	f.Initial("to", v.Query("revision"))
	if f.Get("to") == "" && !f.Posted {
		return nil
	}
	now, err := v.Range(v.Ctx, u.span, client.CountOnly())
	if err != nil {
		return err
	}
	previewed, at := previewedAt(f, now.Revision)
	if u.then, err = f.Moment("to", at); err != nil {
		return err
	}
	return u.offer(v, f, now.Revision, previewed)
}

// loadRevision previews the undo of one revision. As in every URL of this page, "revision" is the state to restore.
func (u *undo) loadRevision(v *page.Visit, f *page.FormView) error {
	before, err := strconv.ParseUint(v.Query("revision"), 10, 62)
	if err != nil {
		return page.BadRequest("The URL is missing a revision.")
	}
	u.span, u.then.Revision = client.Prefix(f.Get("below")), int64(before)
	u.resume = f.Has("continue")
	f.Omit("to", "only-deleted")
	f.Title, f.Button = "Undo a change", "Undo"
	f.Text = "Takes back this revision, and keeps all other changes."
	f.Subject, f.Back = fmt.Sprint("revision ", before+1), "/live"
	return u.offer(v, f, 0, 0)
}

// offer adds a preview of the undo at the current revision to the page, and offers to apply the undo. previewed is the revision
// of the preview that the visitor has seen. An undo that needs several transactions is computed from the state at that revision.
func (u *undo) offer(v *page.Visit, f *page.FormView, current, previewed int64) error {
	ctx, cancel := v.Prolonged()
	defer cancel()
	p, err := u.preview(ctx, v.Client, current)
	if err != nil {
		return err
	}
	p.describe(f, u)
	if len(p.plan.Changes) == 0 {
		return nil
	}
	// The form is confirmed only if the changes are still those of its preview, which p.state identifies. The preview of an undo
	// in parts can omit changes, so the options that select the changes must be the same too.
	options := []any{u.then.Revision, u.then.Time.UnixNano(), u.onlyDeleted, u.resume, u.ephemeral, u.span}
	state := []any{p.state}
	if p.inParts {
		state = append(state, options)
	}
	apply := func() error {
		if f.Forced() { // the undo of a delete still leaves existing keys as they are
			previewed, u.overwrites = current, !u.onlyDeleted
		}
		return u.apply(v, f, p, previewed)
	}
	if u.onlyNext { // a later write refuses this undo, however often it is previewed
		f.Confirm(apply, state...)
		return nil
	}
	f.Conflict = func() error { return u.conflict(v, p, previewed) }
	return f.ConfirmChanging(v, apply, options, state...)
}

// apply makes the changes of the preview p. If those are only the first, it computes them from the state at the given revision. So
// a later write is not overwritten, even if the preview did not list its key.
func (u *undo) apply(v *page.Visit, f *page.FormView, p *undoPreview, revision int64) error {
	ctx, cancel := v.Prolonged()
	defer cancel()
	var done int
	var err error
	if p.inParts {
		done, err = changeset.CommitInParts(ctx, v.Client, func(yield func(changeset.Change, error) bool) {
			u.changes(ctx, v.Client, revision)(func(c changeset.Change, err error) bool {
				c.Overwrites = u.overwrites
				return yield(c, err)
			})
		})
	} else {
		for i := range p.plan.Changes {
			p.plan.Changes[i].Overwrites = u.overwrites
		}
		err = p.plan.Commit(ctx, v.Client, false, func(_ int64, written []changeset.Change) error {
			done = len(written)
			return nil
		})
	}
	switch {
	case err == nil:
		f.Done = "Changed " + display.Many(done, "key", "keys") + "."
		if u.skipped > 0 {
			f.Done += " Skipped " + display.Many(u.skipped, "key", "keys") + " with a lease or TTL."
		}
	case done > 0:
		f.Withdraw()
		return u.unfinished(done, err)
	case errors.Is(err, client.ErrCompareFailed):
		f.Changing = !u.onlyNext
	}
	return err
}

// conflict names a key that was written after the revision of the preview that the visitor has seen. p is the current preview.
func (u *undo) conflict(v *page.Visit, p *undoPreview, previewed int64) error {
	var key string
	if i := slices.IndexFunc(p.plan.Changes, func(c changeset.Change) bool { return c.From != nil && c.From.ModRevision > previewed }); i >= 0 {
		key = p.plan.Changes[i].Key()
	} else if later, err := v.Versions(v.Ctx, u.span, client.VersionsQuery{After: previewed, Limit: 1, KeysOnly: true}); err == nil && len(later.Events) > 0 {
		key = later.Events[0].KV.Key // it was deleted, or has its earlier state again
	} else {
		return page.ErrChanged
	}
	t := *page.ErrChanged
	t.Text = fmt.Sprintf("The key %q was written after the preview. Review the changes before you continue.", key)
	return &t
}

// previewedAt returns the revision and the time of the preview that the submitted form confirms. If the request is itself a
// preview, it returns the current revision and time.
//
// It also sets both hidden fields for the page that is rendered next. That page gets the current revision, because it shows that
// revision. It gets the returned time, so that "2 hours ago" stays the same moment.
func previewedAt(f *page.FormView, current int64) (revision int64, at time.Time) {
	revision, badRevision := strconv.ParseInt(f.Get("previewed-revision"), 10, 64)
	at, badTime := time.Parse(time.RFC3339Nano, f.Get("previewed-time"))
	if badRevision != nil || badTime != nil || revision < 1 || revision > current || f.Get("do") == "preview" {
		revision, at = current, time.Now()
	}
	f.Values.Set("previewed-revision", strconv.FormatInt(current, 10))
	f.Values.Set("previewed-time", at.UTC().Format(time.RFC3339Nano))
	return revision, at
}

// changes yields the changes that the undo would make to the store as of the given revision.
func (u *undo) changes(ctx context.Context, c *client.Client, revision int64) iter.Seq2[changeset.Change, error] {
	u.skipped, u.warning = 0, ""
	warn := func(warning string) { u.warning = cmp.Or(u.warning, warning) }
	skip := changeset.SkipEphemeral(u.ephemeral, &u.skipped)
	if u.onlyNext {
		one := changeset.Undo{
			Span: u.span, Revision: u.then.Revision + 1, Resume: u.resume,
			IncludeEphemeral: u.ephemeral, Skipped: &u.skipped, Warn: warn,
		}
		return one.Changes(ctx, c)
	}
	if u.onlyDeleted {
		skip = skip.OnlyDeleted()
	}
	return changeset.Revert(ctx, c, u.span, revision, client.Moment{Revision: u.then.Revision, Time: u.then.Time}, skip, warn)
}

// unfinished explains an error that came after some keys were changed.
func (u *undo) unfinished(done int, err error) error {
	const finish = `select "Finish an interrupted undo" and preview again.`
	next := "Preview again to continue with the others."
	if u.onlyNext && errors.Is(err, client.ErrCompareFailed) {
		next = "To continue with the others, give the modified key its earlier state. Then " + finish
	} else if u.onlyNext {
		next = "To continue with the others, " + finish
	}
	cause := strings.TrimSuffix(page.Cause(err), changeset.NothingWritten) // earlier transactions have written something
	return &page.Error{
		Status: page.ErrorOf(err).Status, Title: "The undo did not finish", Cause: cause, Lasts: true,
		Text: "It has changed at least " + display.Many(done, "key", "keys") + ". " + next,
	}
}

func ignoreCommit(int64, []changeset.Change) error { return nil }
