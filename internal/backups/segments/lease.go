package segments

// This file keeps a second writer out of a store that has no exclusive lock.
//
// Safety rests on conditional writes, which create an object only if its name is free. Two writers that continue the same segment
// need the same name for the next segment, so one of them fails with objstore.ErrLocked and the history cannot fork.
//
// A lease, which here is a writer's time-limited claim on the backup, only decides which of two writers keeps running. Each
// segment's header says until when its writer expects to add another segment. If the writer saves none in time, for example
// during the upload of a base, it creates an empty object that extends the lease. A new writer waits until the lease ends, and
// gives up if a segment or such an object renews the lease. A wrong clock can therefore make the running writer the one that
// fails, but cannot damage the backup.
//
// For example, with a segment every 10 s, a lease lasts 60 s and a grace of 20 s. Writer A saves
// segment 7 at 12:00:00, whose header says 12:01:20. Writer B starts at 12:00:05, and polls for
// segment 8. One of four things happens:
//
//   - A saves segment 8 with a new lease. B gives up 15 s later, unless A has stopped by then.
//   - A is uploading a base, and creates an object that extends the lease at 12:01:10. B finds that
//     object at 12:01:20, and gives up.
//   - A stops cleanly, and saves segment 8 without a lease. B continues with segment 9 at once.
//   - A has crashed. B continues with segment 8 at 12:01:20.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// leaseIntervals is the length of a writer's lease in multiples of Options.Every. That length is capped at idleEvery, and
	// then the grace period of leaseGrace is added.
	leaseIntervals = 6
	// leaseGraceMax bounds the time that a lease allows for a late upload.
	leaseGraceMax = 20 * time.Second
	// leaseWaitMax bounds the wait for another writer's lease, whatever its clock and interval are.
	leaseWaitMax = idleEvery + leaseGraceMax
	// leasePollEvery is how often a waiting writer looks for a new segment, and how often a running
	// writer checks whether its lease needs an extension.
	leasePollEvery = time.Second
)

// lease is a writer's right to add the segment with the given number. It lasts until endMillis, a Unix time in milliseconds.
type lease struct{ number, endMillis int64 }

var leasePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{20})-(\d{1,18})\.lease$`) })

// name returns the name of the object that extends a lease.
func (l lease) name() string { return fmt.Sprintf("%020d-%d.lease", l.number, l.endMillis) }

// parseLease is the inverse of lease.name.
func parseLease(name string) (l lease, ok bool) {
	m := leasePattern().FindStringSubmatch(name)
	if m == nil {
		return l, false
	}
	l.number, _ = strconv.ParseInt(m[1], 10, 64) // the comparison of the names below detects an overflow
	l.endMillis, _ = strconv.ParseInt(m[2], 10, 64)
	return l, l.name() == name
}

// extendedLeaseEnd returns the latest end to which the lease for a segment was extended, or 0.
func (c *Catalog) extendedLeaseEnd(number int64) (endMillis int64) {
	for _, l := range c.leases {
		if l.number == number {
			endMillis = max(endMillis, l.endMillis)
		}
	}
	return endMillis
}

// leaseGrace is the time that a lease allows for a late upload.
func (o Options) leaseGrace() time.Duration { return min(2*o.Every, leaseGraceMax) }

// leaseEnd returns the end of a lease that begins now.
func (o Options) leaseEnd() int64 {
	return time.Now().Add(min(leaseIntervals*o.Every, idleEvery) + o.leaseGrace()).UnixMilli()
}

// keepLease extends the writer's lease in the background, until stopExtending is called. Otherwise two writers that are restarted
// automatically, and whose base uploads are slow, would keep displacing each other and never finish a base.
func (w *Writer) keepLease() {
	o, store := w.Options, w.store
	ctx, cancel := context.WithCancel(w.ctx)
	var running sync.WaitGroup
	w.stopExtending = func() { cancel(); running.Wait() }
	w.lease.Store(&lease{w.next, o.leaseEnd()})
	running.Go(func() {
		for pause := leasePollEvery; wait.Sleep(ctx, pause); {
			pause = leasePollEvery
			held := w.lease.Load()
			if held.number == 1 {
				// Create no lease object before the first segment. Of two writers that start an empty backup, the faster one
				// wins.
				continue
			}
			dueIn := time.Until(time.UnixMilli(held.endMillis)) - o.leaseGrace()/2
			if dueIn > 0 {
				pause = min(pause, dueIn)
				continue
			}
			extended := &lease{held.number, o.leaseEnd()}
			err := objstore.Put(ctx, store, extended.name())
			if err == nil {
				w.lease.CompareAndSwap(held, extended)
			} else if ctx.Err() == nil {
				o.Log.Debug("cannot extend the lease", "error", err) // the uploads of segments report their own errors
			}
		}
	})
}

// releaseLease writes a segment without a lease, so that the next writer need not wait. If that
// fails, the lease expires.
func (w *Writer) releaseLease(ctx context.Context) {
	if !w.leasing || w.sealedAt.IsZero() || w.NeedsBase() {
		return
	}
	w.leasing = false
	if w.Append(w.sealed.end()) == nil {
		_ = w.flush(ctx)
	}
}

// awaitLease waits until no other writer holds a lease on the backup, and returns the catalog. That is the case once the newest
// segment has no lease, or its lease has expired.
func (w *Writer) awaitLease() (*Catalog, error) {
	c, err := listOwn(w.ctx, w.store)
	if err != nil || !w.leasing {
		return c, err
	}
	chain, err := c.newestWith(w.ctx, func(*Chain) bool { return true })
	if err != nil || chain == nil || chain.newest == nil {
		return c, err
	}
	extendedTo := c.extendedLeaseEnd(chain.end + 1)
	left := min(time.Until(time.UnixMilli(max(chain.newest.LeaseEndMillis, extendedTo))), leaseWaitMax)
	if left <= 0 {
		return c, nil
	}
	w.Log.Info("the previous writer has not stopped cleanly, or is still running: waiting for its lease to end", "for", left.Round(time.Second))
	released, err := w.watchSegments(c, chain.end, left)
	if err != nil {
		return nil, err
	}
	c, err = listOwn(w.ctx, w.store)
	if err == nil && !released && c.extendedLeaseEnd(chain.end+1) > extendedTo {
		return nil, fmt.Errorf("%s: %w: it has extended its lease", w.store.Path(""), objstore.ErrLocked)
	}
	return c, err
}

// watchSegments polls for segments that another writer adds after the segment with the number leased. left is the remaining time
// of that segment's lease. It reports whether the other writer has released its lease, and fails if that writer is still running.
//
// A writer that is stopping first saves its last changes with a lease. So a writer counts as running only if it has not released
// the lease within closeTimeout after watchSegments has found its first new segment.
func (w *Writer) watchSegments(c *Catalog, leased int64, left time.Duration) (released bool, err error) {
	newest, deadline := leased, time.Now().Add(left)
	for {
		next, err := c.header(w.ctx, newest+1)
		missing := errors.Is(err, backup.ErrDamaged) || errors.Is(err, objstore.ErrUnreadable)
		switch {
		case missing:
		case err != nil:
			return false, err
		case next.LeaseEndMillis == 0:
			return true, nil
		case newest == leased:
			newest, deadline = next.Number, time.Now().Add(closeTimeout)
		default:
			newest = next.Number
		}
		if !time.Now().Before(deadline) {
			break
		}
		if missing && !wait.Sleep(w.ctx, leasePollEvery) {
			return false, w.ctx.Err()
		}
		if w.Progress != nil {
			w.Progress()
		}
	}
	if newest > leased {
		return false, w.errOtherWriter(newest)
	}
	return false, nil
}

// checkPredecessor rereads the header of the last saved segment before the next segment (w.sealed) is uploaded, and fails if
// there is another writer. It covers the two cases in which creating the next segment would not fail by itself:
//
//   - The store ignores conditions, and another writer has replaced the saved segment.
//   - This writer was paused until its successor had pruned both names. The saved segment is then
//     missing, and the store has later ones.
//
// If the last saved segment is missing and there are no later segments, somebody has deleted it, and the backup needs a new base.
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
