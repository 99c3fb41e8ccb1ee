package client

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// slotRecheck is how long a semaphore's waiter or holder relies on its watch before it reads the store again. It must read again
// because a watch delivers nothing while no watch fan-out is running.
const slotRecheck = 20 * time.Second

// shortestSlotRecheck is the lower bound of recheckAfter, for a waiter whose deadline is near.
const shortestSlotRecheck = 250 * time.Millisecond

// recheckAfter returns how long a semaphore's waiter relies on its watch before it reads the store again. That is at most half of
// the time until ctx's deadline, so that the waiter does not time out long after a slot has become free.
func recheckAfter(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(slotRecheck, max(time.Until(deadline)/2, shortestSlotRecheck))
	}
	return slotRecheck
}

// slot is the additional state that a contender (see place) needs in a semaphore's queue, but not in a lock's queue. The
// contender holds one of the semaphore's slots once fewer than limit contenders have a lower create revision. Within one store,
// the number of those contenders can only fall. So a stale count may delay a waiter, but never admits too many holders.
type slot struct {
	name      string // of the semaphore
	limit     int
	unchanged Compare // for TryLock: true if nobody has joined the queue since a slot was seen to be free
}

// full reports whether a semaphore's queue has at least s.limit contenders whose keys were created before the given revision.
func (s *slot) full(queue *Snapshot, name string, before int64) bool {
	ahead := 0
	for kv := range queue.List("") {
		if kv.CreateRevision < before && kv.Key == contender(name, kv.Lease) {
			if ahead++; ahead == s.limit {
				return true
			}
		}
	}
	return false
}

// awaitSlot joins the semaphore's queue, and waits until this contender holds a slot.
func (p *place) awaitSlot(ctx context.Context) error {
	for pause, free := newBackoff(), false; ; {
		var err error
		switch {
		case p.fence == 0:
			if free, err = p.join(ctx); free {
				return nil
			}
		case free: // the view may have followed another store, for example after a restore
			if err = p.confirm(ctx); err == nil {
				return nil
			}
		default:
			if free, err = p.follow(ctx); !free && err == nil {
				err = p.confirm(ctx)
			}
		}
		kind := api.KindOf(err)
		switch {
		case err == nil:
		case kind == api.KindLeaseNotFound:
			p.s.cancel(err)
			return err
		case !kind.Retryable() || ctx.Err() != nil || p.s.client.conn.Over():
			return err
		default:
			pause.sleep(ctx, retry.BusyPause)
		}
	}
}

// join adds this contender to the semaphore's queue without waiting, and reports whether it already holds a slot. However often it
// is called, there is one place.
func (p *place) join(ctx context.Context) (free bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.s.client.timeout)
	defer cancel()
	own := contender(p.name, p.s.lease)
	res, err := p.s.client.Txn().If(CreateRevision(own).Equal(0), p.otherKindUnused()).
		Then(p.put(), Range(Prefix(p.name+"/"), CountOnly())).Else(Get(own, KeysOnly())).MsgID(p.id).Commit(ctx)
	if err != nil {
		return false, err
	}
	var read *RangeResult
	if n := len(res.Results); n > 0 {
		read = res.Results[n-1].Range
	}
	switch {
	case res.Succeeded:
		p.fence = res.Revision
		return read != nil && read.Count <= int64(p.slot.limit), nil
	case read != nil && len(read.KVs) > 0: // an earlier attempt has joined the queue, and the store has forgotten its message id
		p.fence = read.KVs[0].CreateRevision
		return false, nil
	}
	return false, p.errOtherKind()
}

// follow watches the semaphore's queue for up to slotRecheck, until a slot is free. It also returns if this contender's key is
// gone.
func (p *place) follow(ctx context.Context) (free bool, err error) {
	view, err := p.s.client.View(p.s.store.quiet().in(ctx), Prefix(p.name+"/"))
	if api.KindOf(err) == api.KindCompacted { // the revision was compacted between two pages of the snapshot
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer view.Close()
	limited, cancel := context.WithTimeout(ctx, recheckAfter(ctx))
	defer cancel()
	for queue := view.Snapshot(); err == nil; queue, err = view.Next(limited, queue) {
		if own, _ := queue.Get(contender(p.name, p.s.lease)); own.CreateRevision != p.fence {
			return false, nil
		}
		if !p.slot.full(queue, p.name, p.fence) {
			return true, nil
		}
	}
	if limited.Err() != nil {
		err = nil
	}
	return false, err
}

// confirm fails with not_held unless this contender's key still exists. ctx is tied to the session's store.
func (p *place) confirm(ctx context.Context) error {
	now, err := p.s.client.Range(ctx, Key(contender(p.name, p.s.lease)), KeysOnly())
	if err == nil && (len(now.KVs) == 0 || now.KVs[0].CreateRevision != p.fence) {
		return p.errDeleted()
	}
	return err
}
