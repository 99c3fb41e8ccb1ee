package changeset

import (
	"context"
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// CommitInParts writes any number of changes in several transactions, and holds only one transaction in memory. It returns how
// many changes it has written. Each change is conditional on the version that it replaces, unless it has Overwrites.
func CommitInParts(ctx context.Context, c *client.Client, changes iter.Seq2[Change, error]) (done int, err error) {
	small := func(yield func(Change, error) bool) {
		changes(func(change Change, err error) bool { return yield(change.WithoutOldValue(), err) })
	}
	for part, err := range chunks(small, api.MaxTxnOps, api.MaxRequestBytes, Change.Size) {
		if err != nil {
			return done, err
		}
		plan := Plan{Changes: part}
		if err := plan.Commit(ctx, c, true, func(_ int64, written []Change) error {
			done += len(written)
			return nil
		}); err != nil {
			return done, err
		}
	}
	return done, nil
}

// WithoutOldValue drops the value that the change replaces. Its transaction needs only the revision.
func (c Change) WithoutOldValue() Change {
	if c.From != nil {
		c.From.Value = nil
	}
	return c
}

// chunks groups changes into slices of at most changesMax changes and bytesMax bytes. A larger change gets a slice of its own.
func chunks(changes iter.Seq2[Change, error], changesMax, bytesMax int, size func(Change) int) iter.Seq2[[]Change, error] {
	return func(yield func([]Change, error) bool) {
		var chunk []Change
		var bytes int
		for change, err := range changes {
			if err != nil {
				yield(nil, err)
				return
			}
			if len(chunk) == changesMax || (len(chunk) > 0 && bytes+size(change) > bytesMax) {
				if !yield(chunk, nil) {
					return
				}
				chunk, bytes = nil, 0
			}
			chunk, bytes = append(chunk, change), bytes+size(change)
		}
		if len(chunk) > 0 {
			yield(chunk, nil)
		}
	}
}
