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
	limit     int
	store     pin     // the store in which the contender joined the queue: see OneStore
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
	ctx = p.slot.store.in(ctx)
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

// join adds this contender to the semaphore's queue without waiting, and reports whether it already holds a slot.
func (p *place) join(ctx context.Context) (free bool, err error) {
	resp, err := p.campaign(ctx, 0)
	// An earlier attempt has joined the queue, and the store has forgotten that attempt's message id.
	if api.KindOf(err) == api.KindAlreadyHeld {
		p.fence = modRevision(err)
		return false, nil
	}
	p.fence = resp.GetFence()
	return err == nil && resp.GetAhead() < int64(p.slot.limit), err
}

// follow watches the semaphore's queue for up to slotRecheck, until a slot is free. It also returns if this contender's key is
// gone.
func (p *place) follow(ctx context.Context) (free bool, err error) {
	view, err := p.s.client.View(ctx, Prefix(p.name+"/"))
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

// confirm fails with not_held unless this contender's key still exists, in the same store in which it was created.
func (p *place) confirm(ctx context.Context) error {
	now, err := p.s.client.Range(p.slot.store.in(ctx), Key(contender(p.name, p.s.lease)), KeysOnly())
	switch {
	case api.KindOf(err) == api.KindCompacted:
		return p.errRestored()
	case err == nil && (len(now.KVs) == 0 || now.KVs[0].CreateRevision != p.fence):
		return p.errDeleted()
	}
	return err
}
