package console

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/changeset"
	"github.com/kvorum/kvorum/internal/moment"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

var undoForm = form{
	Title: "Undo changes", Text: "Restores the keys of this folder to an earlier revision or time, in one transaction.",
	Button: "Undo", Danger: true, Previews: true, Back: "/keys", About: "prefix", load: loadUndo,
	Fields: []field{
		{Name: "to", Label: "Restore to", Hint: `A revision, "10m ago", or a time such as 2026-12-25 14:00 (UTC unless it has an offset).`},
		{Name: "include-ephemeral", Label: "Include keys with a lease or TTL", Type: fieldCheckbox},
		noteField,
	},
}

func loadUndo(v *visit, f *formView) error {
	prefix := v.query("prefix")
	if prefix == "" {
		return badRequest("The URL is missing a prefix.")
	}
	f.Back = href("/keys", "prefix", prefix)
	f.initial("to", v.query("revision"))
	text := strings.ReplaceAll(strings.TrimSpace(f.get("to")), "\u2009", "") // as pages group the digits of a revision
	if text == "" && !f.posted {
		return nil
	}
	then, err := moment.Parse(text, time.Now().UTC())
	if err != nil {
		return badRequest(err.Error() + ".")
	}
	plan, state, err := planUndo(v, f, client.Prefix(prefix), then)
	if err != nil {
		return err
	}
	if plan.Skipped > 0 {
		f.Notes = append(f.Notes, "Skipped: "+many(plan.Skipped, "key", "keys")+" with a lease or TTL.")
	}
	if len(plan.Changes) == 0 {
		f.Notes = append(f.Notes, fmt.Sprintf("There is nothing to undo since %s.", then))
		return nil
	}
	commit := func(dry bool) error {
		plan.DryRun = dry
		err := plan.Commit(v.ctx, v.Client, false, func(int64, []changeset.Change) error { return nil })
		switch {
		case errors.Is(err, client.ErrTooLarge), errors.Is(err, client.ErrTooManyOps):
			return errUndoTooLarge
		case errors.Is(err, client.ErrCompareFailed):
			return errPreviewAgain
		}
		return err
	}
	f.Notes = append(f.Notes, fmt.Sprintf("Restoring %s changes %s:", then, many(len(plan.Changes), "key", "keys")))
	if err := commit(true); err != nil {
		return err
	}
	f.Button = "Undo changes of " + many(len(plan.Changes), "key", "keys")
	f.confirm(func() error { return commit(false) }, state)
	return nil
}

// planUndo adds the changes to the page, and returns them with a hash of both their sides.
func planUndo(v *visit, f *formView, span client.Span, then moment.Moment) (*changeset.Plan, []byte, error) {
	now, err := v.Range(v.ctx, span, client.CountOnly())
	if err != nil {
		return nil, nil, err
	}
	plan, state := &changeset.Plan{}, sha256.New()
	skip := func(versions ...*client.KeyValue) bool {
		if f.has("include-ephemeral") || !slices.ContainsFunc(versions, func(kv *client.KeyValue) bool { return kv != nil && kv.Ephemeral() }) {
			return false
		}
		plan.Skipped++
		return true
	}
	var keys []keyChange
	var written, compared, rows int
	for c, err := range changeset.Revert(v.ctx, v.Client, span, now.Revision, client.Moment{Revision: then.Revision, Time: then.Time}, skip) {
		if err != nil {
			return nil, nil, err
		}
		if written += c.Size(); len(keys) == api.TxnOpsCeiling || len(keys) > 0 && written > api.MaxRequestBytes {
			return nil, nil, errUndoTooLarge
		}
		var sides [2][]byte
		for i, kv := range []*client.KeyValue{c.From, c.To} {
			if kv != nil {
				sides[i] = content(*kv)
				fmt.Fprintf(state, "%d %q %d %x\n", i, kv.Key, kv.ModRevision, sha256.Sum256(kv.Value))
			}
		}
		k := keyChange{Key: c.Key(), What: whatUndoDoes(c)}
		if compared += len(sides[0]) + len(sides[1]); compared <= previewsBytes && rows < rowsMax {
			k.Diff = new(compare(k.Key, sides[0], sides[1]))
			rows += len(k.Diff.Rows)
		} else {
			k.What += ", too large to show"
		}
		if c.From != nil {
			c.From.Value = nil // the transaction needs only its revision
		}
		keys, plan.Changes = append(keys, k), append(plan.Changes, c)
	}
	f.Keys = keys
	return plan, state.Sum(nil), nil
}

func whatUndoDoes(c changeset.Change) string {
	switch from := cmp.Or(c.From, &client.KeyValue{}); {
	case c.To == nil:
		return "delete"
	case from.Lease != c.To.Lease || from.TTL != c.To.TTL:
		return "restore, with " + expiry(c.To.Lease, c.To.TTL)
	}
	return "restore"
}
