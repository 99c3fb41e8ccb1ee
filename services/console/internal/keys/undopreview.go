package keys

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/display"
	"github.com/kvorum/kvorum/services/console/internal/page"
)

// errUndoNeedsPrefix refuses the undo of a revision if the user may not read all keys in its scope.
var errUndoNeedsPrefix = &page.Error{
	Status: http.StatusForbidden, Title: "Enter a prefix that you may read", Lasts: true,
	Text: "The revision may also have changed keys that you cannot see. Only its changes below the prefix are undone.",
}

// undoPreview holds the first changes of an undo: at most as many as one transaction can hold.
type undoPreview struct {
	plan    changeset.Plan
	keys    []page.KeyChange // one for each change
	state   []byte           // a hash of the keys before and after the changes
	more    bool             // there are further changes
	inParts bool             // the changes need several transactions
}

// preview reads the first changes, and has the cluster check their size and permissions.
func (u *undo) preview(ctx context.Context, c *client.Client, revision int64) (*undoPreview, error) {
	p, state := &undoPreview{}, sha256.New()
	var written, compared, rows int
	for change, err := range u.changes(ctx, c, revision) {
		if u.onlyNext && errors.Is(err, client.ErrPermissionDenied) {
			return nil, errUndoNeedsPrefix
		}
		if err != nil {
			return nil, err
		}
		written += change.Size()
		if len(p.keys) == api.TxnOpsCeiling || (len(p.keys) > 0 && written > api.MaxRequestBytes) {
			p.more = true
			break
		}
		var sides [2][]byte
		for i, kv := range []*client.KeyValue{change.From, change.To} {
			if kv != nil {
				sides[i] = display.Content(*kv)
				fmt.Fprintf(state, "%d %q %d %x\n", i, kv.Key, kv.ModRevision, sha256.Sum256(kv.Value))
			}
		}
		k := page.KeyChange{Key: change.Key(), What: whatUndoDoes(change)}
		compared += len(sides[0]) + len(sides[1])
		if compared <= PreviewsBytes && rows < display.RowsMax {
			k.Diff = new(display.Compare(k.Key, sides[0], sides[1]))
			rows += len(k.Diff.Rows)
		} else {
			k.What += ", too large to show"
		}
		p.keys, p.plan.Changes = append(p.keys, k), append(p.plan.Changes, change.WithoutOldValue())
	}
	p.state = state.Sum(nil)
	dry := changeset.Plan{Changes: p.plan.Changes, DryRun: true, WithoutOldValues: true}
	err := dry.Commit(ctx, c, false, ignoreCommit)
	p.inParts = p.more || errors.Is(err, client.ErrTooLarge) || errors.Is(err, client.ErrTooManyOps)
	if p.inParts {
		dry.Changes = dry.Changes[:min(len(dry.Changes), api.MaxTxnOps)]
		err = dry.Commit(ctx, c, true, ignoreCommit)
	}
	return p, err
}

// describe adds the preview to the page.
func (p *undoPreview) describe(f *page.FormView, u *undo) {
	if u.skipped > 0 {
		f.Notes = append(f.Notes, "Skipped: "+display.Many(u.skipped, "key", "keys")+" with a lease or TTL. To restore such keys, include them above and preview again.")
	}
	if u.warning != "" {
		f.Notes = append(f.Notes, "Not every key can get its earlier state. For example, "+u.warning)
	}
	if len(p.keys) == 0 {
		if u.skipped == 0 && u.warning == "" {
			f.Notes = append(f.Notes, fmt.Sprintf("There is nothing to undo since %s. Keys whose lease has ended cannot be restored.", u.moment()))
		}
		return
	}
	keys := display.Many(len(p.keys), "key", "keys")
	if p.more {
		keys = "more than " + keys
	}
	f.Button, f.Keys = f.Button+" changes of "+keys, p.keys
	action := "Restoring " + u.moment()
	if u.onlyNext {
		action = "The undo"
	}
	if !p.inParts {
		f.Notes = append(f.Notes, fmt.Sprintf("%s changes %s, in one transaction.", action, keys))
		return
	}
	f.Keys, f.KeysCut = p.keys[:min(len(p.keys), page.EntriesMax)], p.more || len(p.keys) > page.EntriesMax
	f.Notes = append(f.Notes,
		fmt.Sprintf("%s changes %s. That takes several transactions, so readers see the states between them. It continues if you close this page.", action, keys))
	if !u.onlyDeleted && !u.onlyNext {
		f.Notes = append(f.Notes, "Keys that were written since then are overwritten or deleted, also those that are not listed here.")
	}
}

// moment formats the revision or time that the undo restores.
func (u *undo) moment() string {
	if u.then.Time.IsZero() {
		return u.then.String()
	}
	return display.Time(u.then.Time)
}

func whatUndoDoes(c changeset.Change) string {
	switch from := cmp.Or(c.From, &client.KeyValue{}); {
	case c.To == nil:
		return "delete"
	case from.Lease != c.To.Lease || from.TTL != c.To.TTL:
		return "restore, with " + display.Expiry(c.To.Lease, c.To.TTL)
	}
	return "restore"
}
