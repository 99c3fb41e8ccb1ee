package changeset

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Undo takes back what one revision did to the keys of a span, and keeps all other changes.
//
// The revision's events only show which keys to examine. The changes come from comparing the states before and after the
// revision, because a read at a revision is either exact or fails. The events are ambiguous: an event lacks its previous value
// both if the key was new and if that value was compacted or purged.
type Undo struct {
	Span             client.Span
	Revision         int64
	IncludeEphemeral bool
	// Resume leaves alone a key that already has its earlier state again, for example after an interrupted undo. Without Resume,
	// such a key is a conflict like any other key that was changed later.
	Resume bool
	// Skipped counts the keys that are left alone because they exist only with a lease or TTL. It must not be nil.
	Skipped *int
	// Warn is told of each key that is left alone because its earlier state cannot be restored. It may be nil.
	Warn Warn

	leases leaseCache
}

// ErrAlreadyRestored is wrapped by the error for a conflict that Undo.Resume would accept.
var ErrAlreadyRestored = errors.New("that key already has its earlier state")

// Changes yields the changes that undo the revision, in the order of their keys. It checks all keys before it
// yields the first change. The error is ErrCompareFailed if a key was changed later, ErrNotFound if the revision
// changed no key of the span, and ErrCompacted if the earlier state is no longer stored.
func (u *Undo) Changes(ctx context.Context, c *client.Client) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		u.leases = leaseCache{}
		err := u.each(client.OneStore(ctx), c, func(change Change) bool { return yield(change, nil) })
		if errors.Is(err, client.ErrCompacted) {
			err = fmt.Errorf("the state before revision %d is no longer stored: %w", u.Revision, err)
		}
		if err != nil {
			yield(Change{}, err)
		}
	}
}

// each checks all changes, and then passes them to yield. If they were too many to keep in memory, it reads them a second time.
func (u *Undo) each(ctx context.Context, c *client.Client, yield func(Change) bool) error {
	if u.Resume { // a key that seems restored may belong to a bucket purge in progress, which only this kind of read waits for
		if _, err := c.Range(ctx, u.Span, client.CountOnly()); err != nil {
			return err
		}
	}
	spans, err := spansOfRevision(ctx, c, u.Span, u.Revision)
	if err != nil {
		return err
	}
	kept, complete, err := u.check(ctx, c, spans)
	if err != nil {
		return err
	}
	if complete {
		slices.Values(kept)(yield)
		return nil
	}
	for batch, err := range u.batches(ctx, c, spans, new(int), nil) {
		if err != nil {
			return err
		}
		for _, change := range batch {
			if !yield(change) {
				return nil
			}
		}
	}
	return nil
}

// check reads all changes once, to find any reason to refuse the undo. If they fit within undoBatchKeys and undoBatchBytes, it
// returns them, and complete is true.
func (u *Undo) check(ctx context.Context, c *client.Client, spans []client.Span) (kept []Change, complete bool, err error) {
	held := 0
	complete = true
	for batch, err := range u.batches(ctx, c, spans, u.Skipped, u.Warn) {
		if err != nil {
			return nil, false, err
		}
		for _, change := range batch {
			held += heldBytes(change)
		}
		complete = complete && len(kept)+len(batch) <= undoBatchKeys && held <= undoBatchBytes
		if complete {
			kept = append(kept, batch...)
		}
	}
	return kept, complete, nil
}

// An undo keeps at most undoBatchKeys changes in memory, with about undoBatchBytes of keys and values.
const (
	undoBatchKeys  = 1000
	undoBatchBytes = 4 << 20
)

// heldBytes returns the bytes that the old and the new version of a change take together.
func heldBytes(c Change) int { return c.Size() + Change{From: c.To, To: c.From}.Size() }

// batches yields the changes that remain to be made, and fails at a key that forbids the undo.
func (u *Undo) batches(ctx context.Context, c *client.Client, spans []client.Span, skipped *int, warn Warn) iter.Seq2[[]Change, error] {
	return func(yield func([]Change, error) bool) {
		after, before := client.Moment{Revision: u.Revision}, client.Moment{Revision: u.Revision - 1}
		for _, span := range spans {
			changes := restoringDiff(ctx, c, span, after, before, SkipEphemeral(u.IncludeEphemeral, skipped), warn)
			for batch, err := range chunks(changes, undoBatchKeys, undoBatchBytes, heldBytes) {
				if err == nil {
					batch, err = u.pending(ctx, c, batch, warn)
				}
				if !yield(batch, err) || err != nil {
					return
				}
			}
		}
	}
}

// pending returns those changes of a batch that can be made, and have not been made yet.
func (u *Undo) pending(ctx context.Context, c *client.Client, batch []Change, warn Warn) (pending []Change, err error) {
	later, err := laterChanges(ctx, c, batch, u.Revision)
	if err != nil {
		return nil, err
	}
	for _, change := range batch {
		if e, changed := later[change.Key()]; changed {
			conflict := api.Errorf(api.KindCompareFailed, "revision %d has changed the key %q again, after revision %d", e.Position.Revision, change.Key(), u.Revision)
			if !isRestoredBy(change, e) {
				return nil, conflict
			}
			if !u.Resume {
				return nil, fmt.Errorf("%w, and %w", conflict, ErrAlreadyRestored)
			}
			continue
		}
		possible, err := u.isPossible(ctx, c, change)
		if err != nil {
			return nil, err
		}
		if possible {
			pending = append(pending, change)
		} else {
			warn.printf("%q is not restored, because its lease has ended.", change.Key())
		}
	}
	return pending, nil
}

// isRestoredBy reports whether an event has left a key in the state that a change would give it.
func isRestoredBy(change Change, e client.Event) bool {
	if e.Delete {
		return change.To == nil
	}
	return same(Change{From: &e.KV, To: change.To})
}

// isPossible reports whether a change can be made. A deleted key whose lease has ended stays deleted, as in a
// revert. It is an error if the undo would have to delete a key that the revision did not create.
func (u *Undo) isPossible(ctx context.Context, c *client.Client, change Change) (bool, error) {
	if change.To == nil {
		if change.From.CreateRevision != u.Revision {
			return false, api.Errorf(api.KindCompacted, "the earlier value of the key %q was compacted or purged", change.Key())
		}
		return true, nil
	}
	exists, err := u.leases.exists(ctx, c, change.To.Lease)
	if err == nil && !exists && change.From != nil {
		err = api.Errorf(api.KindLeaseNotFound, "the lease that the key %q had before revision %d has ended", change.Key(), u.Revision)
	}
	return exists, err
}
