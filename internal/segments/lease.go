package segments

// This file keeps a second writer out of a store that has no exclusive lock.
//
// Safety rests on conditional creation: two writers that continue the same segment need the same
// name for the next one, so one of them fails with objstore.ErrLocked and the history cannot fork.
//
// The lease only decides which writer stays. Each segment says until when its writer expects to add
// another. A new writer waits until then, and gives up if one appears. A wrong clock can therefore
// make the running writer the one that fails, but cannot damage the backup.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/objstore"
	"github.com/kvorum/kvorum/internal/wait"
	"github.com/kvorum/kvorum/libs/backup"
)

const (
	// idleIntervals is how many of its intervals a writer with a lease stays idle at most.
	idleIntervals = 6
	// leaseGraceMax bounds the time that a lease allows for a late upload.
	leaseGraceMax = 20 * time.Second
	// leaseWaitMax bounds the wait for another writer's lease, whatever its clock and interval are.
	leaseWaitMax = idleEvery + leaseGraceMax
	// leasePollEvery is how often a waiting writer looks for a new segment.
	leasePollEvery = time.Second
	// releaseTimeout bounds the upload of the segment that ends a lease.
	releaseTimeout = 5 * time.Second
)

// idleInterval is the time between segments while nothing changes.
func (w *Writer) idleInterval() time.Duration {
	if w.leasing {
		return max(w.Every, min(idleIntervals*w.Every, idleEvery))
	}
	return max(w.Every, idleEvery)
}

// leaseEnd returns the end of the lease for a segment that is sealed now.
func (w *Writer) leaseEnd() int64 {
	if !w.leasing {
		return 0
	}
	return time.Now().Add(w.idleInterval() + min(2*w.Every, leaseGraceMax)).UnixMilli()
}

// renewLease adds a page without changes if a segment is due and there are no pages for it.
func (w *Writer) renewLease() error {
	if !w.leasing || w.open != nil || w.sealed == nil || w.NeedsBase() || time.Since(w.sealedAt) < w.idleInterval() {
		return nil
	}
	return w.Append(w.sealed.end())
}

// releaseLease writes a segment without a lease, so that the next writer need not wait. If that
// fails, the lease expires.
func (w *Writer) releaseLease(ctx context.Context) {
	if !w.leasing || w.sealedAt.IsZero() || w.NeedsBase() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	w.leasing = false
	if w.Append(w.sealed.end()) == nil {
		_ = w.flush(ctx)
	}
}

// awaitLease returns the catalog once the newest segment has no lease, or that has expired.
func (w *Writer) awaitLease() (*Catalog, error) {
	c, err := listOwn(w.ctx, w.store)
	if err != nil || !w.leasing {
		return c, err
	}
	chain, err := c.newestWith(w.ctx, func(*Chain) bool { return true })
	if err != nil || chain == nil || chain.newest == nil {
		return c, err
	}
	left := min(time.Until(time.UnixMilli(chain.newest.LeaseEndMillis)), leaseWaitMax)
	if left <= 0 {
		return c, nil
	}
	w.Log.Info("the previous writer has not stopped cleanly, or is still running: waiting for its next segment", "for", left.Round(time.Second))
	for deadline := time.Now().Add(left); time.Now().Before(deadline); {
		if !wait.Sleep(w.ctx, leasePollEvery) {
			return nil, w.ctx.Err()
		}
		next, err := c.header(w.ctx, chain.end+1)
		if errors.Is(err, backup.ErrDamaged) || errors.Is(err, objstore.ErrUnreadable) { // it is missing
			continue
		} else if err != nil {
			return nil, err
		}
		if next.LeaseEndMillis != 0 {
			return nil, w.errOtherWriter(next.Number)
		}
		break
	}
	return listOwn(w.ctx, w.store)
}

// checkPredecessor fails if the segment before the sealed one shows that there is another writer.
// It covers the two cases in which creating the sealed segment would not fail: the store ignores
// conditions, or this writer was paused until its successor had pruned that name.
func (w *Writer) checkPredecessor(ctx context.Context) error {
	if w.lock.Exclusive() || w.saved == nil {
		return nil
	}
	stored, err := (&Catalog{store: w.store}).header(ctx, w.saved.Number)
	switch {
	case err == nil && !bytes.Equal(stored.line, w.saved.line):
		return w.errOtherWriter(stored.Number)
	case errors.Is(err, objstore.ErrUnreadable):
		return nil
	case !errors.Is(err, backup.ErrDamaged):
		return err
	}
	c, err := listOwn(ctx, w.store)
	if err != nil {
		return err
	}
	if !c.Empty() && slices.Max(c.segments) > w.sealed.Number {
		return w.errOtherWriter(slices.Max(c.segments))
	}
	if w.sealed.Previous != "" && !w.baseLost {
		w.baseLost = true
		w.Log.Error("a segment of the backup was deleted or damaged: starting a new base; check the lifecycle rules of the bucket", "segment", w.saved.Number)
	}
	return nil
}

func (w *Writer) errOtherWriter(segment int64) error {
	return fmt.Errorf("%s: %w: it has written segment %d", w.store.Path(""), objstore.ErrLocked, segment)
}
