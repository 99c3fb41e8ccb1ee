package console

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/input/moment"
	"github.com/kvorum/kvorum/internal/programs/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
)

var undoForm = form{
	Title: "Undo changes", Text: "Restores this key or folder to an earlier revision or time.",
	Button: "Undo", Danger: true, Previews: true, Back: "/keys", About: "prefix", load: loadUndo,
	Fields: []field{
		{Name: "to", Label: "Restore to", Hint: `A revision, "2 hours ago", "yesterday 14:00" or 2026-12-25 14:00.`, Zoned: true},
		{Name: "only-deleted", Label: "Only restore deleted keys, and leave existing keys as they are", Type: fieldCheckbox},
		{Name: "include-ephemeral", Label: "Include keys with a lease or TTL", Type: fieldCheckbox},
		noteField,
		zoneField,
		// The revision and the time of the preview, so that the undo is the one that was previewed.
		{Name: "previewed-revision", Type: fieldHidden},
		{Name: "previewed-time", Type: fieldHidden},
	},
}

// undo restores a span to an earlier moment.
type undo struct {
	span        client.Span
	then        moment.Moment
	onlyDeleted bool // keys that exist are neither overwritten nor deleted
	ephemeral   bool // keys with a lease or TTL are included
	skipped     int
}

func loadUndo(v *visit, f *formView) error {
	if v.query("only-deleted") != "" {
		f.initial("only-deleted", "on")
	}
	u := &undo{onlyDeleted: f.has("only-deleted"), ephemeral: f.has("include-ephemeral")}
	switch key, prefix := v.query("key"), v.query("prefix"); {
	case (key == "") == (prefix == ""):
		return badRequest("The URL is missing a key or prefix.")
	case key != "":
		u.span, f.Subject, f.Back = client.Key(key), key, href("/history", "key", key)
	default:
		u.span, f.Back = client.Prefix(prefix), href("/keys", "prefix", prefix)
	}
	f.initial("to", v.query("revision"))
	text := strings.TrimSpace(f.get("to"))
	if text == "" && !f.posted {
		return nil
	}
	now, err := v.Range(v.ctx, u.span, client.CountOnly())
	if err != nil {
		return err
	}
	revision, at := f.previewed(now.Revision)
	if u.then, err = f.moment(text, at); err != nil {
		return err
	}
	ctx, cancel := v.prolonged()
	defer cancel()
	p, err := u.preview(ctx, v.Client, now.Revision)
	if err != nil {
		return err
	}
	p.describe(f, u)
	if len(p.plan.Changes) == 0 {
		return nil
	}
	state := []any{p.state}
	if p.inParts { // the hash may not cover all changes, so what selects them must be the same too
		state = append(state, u.then.Revision, u.then.Time.UnixNano(), u.onlyDeleted, u.ephemeral)
	}
	f.confirm(func() error {
		if p.inParts {
			return u.commitInParts(v, revision)
		}
		ctx, cancel := v.prolonged()
		defer cancel()
		return undoError(p.plan.Commit(ctx, v.Client, false, ignoreCommit))
	}, state...)
	return nil
}

// previewed returns the revision and the time of the preview that a request applies, or the
// current ones if it is a preview itself. The next page carries the current revision, because
// that is what it shows, and the same time, so that "2 hours ago" stays the same moment.
func (f *formView) previewed(current int64) (revision int64, at time.Time) {
	revision, badRevision := strconv.ParseInt(f.get("previewed-revision"), 10, 64)
	at, badTime := time.Parse(time.RFC3339Nano, f.get("previewed-time"))
	if badRevision != nil || badTime != nil || revision < 1 || revision > current || f.get("do") == "preview" {
		revision, at = current, time.Now()
	}
	f.Values.Set("previewed-revision", strconv.FormatInt(current, 10))
	f.Values.Set("previewed-time", at.UTC().Format(time.RFC3339Nano))
	return revision, at
}

// prolonged returns the visit's context with undoTimeout in the place of pageTimeout, which then
// bounds each request to the cluster. It still ends when the browser disconnects.
func (v *visit) prolonged() (context.Context, context.CancelFunc) {
	// This fails only for a writer without deadlines.
	_ = http.NewResponseController(v.w).SetWriteDeadline(time.Now().Add(undoTimeout + pageTimeout))
	ctx, cancel := context.WithCancel(context.WithoutCancel(v.ctx))
	timer := time.AfterFunc(undoTimeout, cancel) // a deadline would replace that of each request
	unlink := context.AfterFunc(v.r.Context(), cancel)
	return ctx, func() {
		timer.Stop()
		unlink()
		cancel()
	}
}

// changes yields what the undo changes in the state of a revision.
func (u *undo) changes(ctx context.Context, c *client.Client, revision int64) iter.Seq2[changeset.Change, error] {
	u.skipped = 0
	skip := func(versions ...*client.KeyValue) bool {
		if u.onlyDeleted && versions[0] != nil { // the first version is the current one
			return true
		}
		if u.ephemeral || !slices.ContainsFunc(versions, func(kv *client.KeyValue) bool { return kv != nil && kv.Ephemeral() }) {
			return false
		}
		u.skipped++
		return true
	}
	return changeset.Revert(ctx, c, u.span, revision, client.Moment{Revision: u.then.Revision, Time: u.then.Time}, skip)
}

// commitInParts makes any number of changes, with the memory of one transaction. They are
// computed from the revision of the preview, and each is conditional on its key's version then.
// So a later write is never overwritten, even if the preview did not list its key.
func (u *undo) commitInParts(v *visit, previewed int64) error {
	ctx, cancel := v.prolonged()
	defer cancel()
	var part changeset.Plan
	var bytes, done int
	commit := func() error {
		err := part.Commit(ctx, v.Client, true, func(_ int64, changes []changeset.Change) error {
			done += len(changes)
			return nil
		})
		part.Changes, bytes = nil, 0
		return err
	}
	for c, err := range u.changes(ctx, v.Client, previewed) {
		if err == nil && (len(part.Changes) == api.MaxTxnOps || bytes+c.Size() > api.MaxRequestBytes) {
			err = commit()
		}
		if err != nil {
			return unfinishedUndo(done, err)
		}
		part.Changes, bytes = append(part.Changes, withoutOldValue(c)), bytes+c.Size()
	}
	err := commit()
	return unfinishedUndo(done, err)
}

// unfinishedUndo explains an error that came after some keys were changed.
func unfinishedUndo(done int, err error) error {
	if err == nil || done == 0 {
		return undoError(err)
	}
	return &pageError{
		status: troubleOf(undoError(err)).status, Title: "The undo did not finish", Cause: err.Error(), Lasts: true,
		Text: "It has changed at least " + display.Many(done, "key", "keys") + ". Preview again to continue with the others.",
	}
}

func undoError(err error) error {
	if errors.Is(err, client.ErrCompareFailed) {
		return errPreviewAgain
	}
	return err
}

func ignoreCommit(int64, []changeset.Change) error { return nil }

// withoutOldValue drops the value that a change replaces. Its transaction needs only the revision.
func withoutOldValue(c changeset.Change) changeset.Change {
	if c.From != nil {
		c.From.Value = nil
	}
	return c
}
