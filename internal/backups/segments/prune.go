package segments

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
)

const (
	// removeAtOnce is how many segments are deleted at a time.
	removeAtOnce = 16
	// abandonedAfter is the age at which an unfinished upload is assumed to belong to a writer that was killed.
	abandonedAfter = 24 * time.Hour
)

// Prune removes what crashes have left behind. Unless keep is 0, it also keeps the newest keep undamaged chains, removes all
// older chains, and returns how many it has removed. It does nothing if it has already run since the last base was added, or
// while the newest chain ends before the previous chain.
//
// Prune deletes the bases itself. The segments can take minutes, so they are deleted in the background.
// Failures, such as deletions that the store denies, are only logged, because they cost only space.
func (w *Writer) Prune(keep int) (removed int) {
	if !w.pruneAgain || w.catchingUp() {
		return 0
	}
	w.pruneAgain = false
	w.stopRemoving()
	w.abortUploads()
	removed, unused, err := w.removeBases(keep)
	ctx, cancel := context.WithCancel(w.ctx)
	w.stopRemoving = func() { cancel(); w.removing.Wait() }
	w.warnUnpruned(ctx, err)
	w.removing.Go(func() { w.warnUnpruned(ctx, w.removeAll(ctx, unused)) })
	return removed
}

func (w *Writer) warnUnpruned(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		w.Log.Warn("cannot prune old bases: trying again after the next one", "error", err)
	}
}

// abortUploads removes the unfinished uploads of earlier writers. Without an exclusive lock on the store, it leaves recent
// uploads that can still become part of the backup.
func (w *Writer) abortUploads() {
	err := w.store.AbortUploads(w.ctx, func(name string, begun time.Time) bool {
		number, _ := parseName(name)
		running := w.overlap.base != nil && w.overlap.base.name == name
		return number != 0 && !running && (w.lock.Exclusive() || number < w.next || time.Since(begun) > abandonedAfter)
	})
	// Listing uploads needs a permission on the whole bucket. Without that permission, the cleanup is left to the bucket's
	// lifecycle rules.
	optional := errors.Is(err, objstore.ErrRemote) && errors.Is(err, fs.ErrPermission)
	if err != nil && !optional && w.ctx.Err() == nil {
		w.Log.Warn("cannot remove unfinished uploads", "error", err)
	}
}

// removeBases deletes the bases of old chains, and the bases that can never begin a chain (see isOrphan). It returns the names of
// the segments and lease objects that no chain uses afterwards. Bases are deleted before segments, and the oldest base first, so
// an interruption leaves no partial chain.
//
// For example, the chains begin at the segments 1, 5, 9 and 14, the chain at 9 is damaged, and keep is 2. The chains at 14 and 5
// are the two undamaged ones to keep, so everything from number 5 on stays. Base 1 is deleted, and segments 1 to 4 are unused.
func (w *Writer) removeBases(keep int) (removed int, unused []string, err error) {
	c, err := listOwn(w.ctx, w.store)
	if err != nil {
		return 0, nil, err
	}
	// Find the oldest chain to keep. An archived chain counts as undamaged. If keep is 0, the scan only serves to find bases that
	// never began a chain. Scanning two chains is enough for that, because the number of a failed base lies within the chain
	// before the newest.
	counted := 0
	oldestKept, err := c.newestWith(w.ctx, func(chain *Chain) bool {
		if chain.Damage == nil || chain.Unreadable() {
			counted++
		}
		return counted == cmp.Or(keep, 2)
	})
	if err != nil {
		return 0, nil, err
	}
	var oldest int64 // the lowest segment or base number that is kept
	if keep > 0 && oldestKept != nil {
		oldest = oldestKept.start
	}
	for _, name := range c.bases {
		number, _ := parseName(name)
		orphan := isOrphan(name, c.Chains)
		if number >= oldest && !orphan {
			continue
		}
		err = w.store.Remove(w.ctx, name)
		if err != nil {
			// The bucket's retention period may still protect this base, although it has ended for older chains. Keep this
			// chain's segments.
			oldest = min(oldest, number)
			break
		}
		if !orphan {
			removed++
		}
	}
	old, _ := slices.BinarySearch(c.segments, oldest)
	for _, number := range c.segments[:old] {
		unused = append(unused, segmentName(number))
	}
	for _, l := range c.leases {
		if l.number < oldest {
			unused = append(unused, l.name())
		}
	}
	return removed, unused, err
}

// removeAll deletes objects, removeAtOnce at a time, and stops after the first batch with a failure.
func (w *Writer) removeAll(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, removeAtOnce) {
		errs := make([]error, len(batch))
		var wg sync.WaitGroup
		for i, name := range batch {
			wg.Go(func() { errs[i] = w.store.Remove(ctx, name) })
		}
		wg.Wait()
		if err := cmp.Or(cmp.Or(errs...), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// isOrphan reports whether a base can never become part of a chain, because its number has been used by a segment that names
// another base. Until the number is used, another writer might still commit the base.
func isOrphan(base string, chains []*Chain) bool {
	number, _ := parseName(base)
	return slices.ContainsFunc(chains, func(chain *Chain) bool {
		return chain.Damage == nil && chain.start <= number && number <= chain.end && chain.base != base
	})
}
