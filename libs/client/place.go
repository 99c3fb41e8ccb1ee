package client

import (
	"context"
	"time"

	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/failpoint"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// A request for a name waits as long as the lease would live without renewal,
// within these bounds: when the leader dies with it, about so much time passes
// before it is repeated, and each repetition costs an entry in the log.
const (
	shortestWait = time.Second
	longestWait  = 4 * time.Second
)

// errGivenUp ends a hold whose user gave it up.
var errGivenUp = api.Errorf(api.KindNotHeld, "it was released")

// errTaken is the answer to trying a name that is held.
var errTaken = api.Errorf(api.KindCompareFailed, "another session holds it")

// place is a session's place in the queue for a name, from before it is asked
// for until it is certain that it is left. There is one for a name at a time, so
// that a key in the queue with the session's lease is this place's.
type place struct {
	s     *Session
	name  string
	id    string // under which it is asked for, once
	value []byte
	fence int64 // 0 until an answer told it
	tries bool  // it is taken only if the queue is empty
	slot  *slot // nil unless the queue is a semaphore's

	leaving bool          // guarded by s.mu
	left    chan struct{} // closed when it is left, with err
	err     error
}

// reserve makes the place for a name. It waits for one that is being left.
func (s *Session) reserve(ctx context.Context, name string, value []byte) (*place, error) {
	for {
		if err := s.Err(); err != nil {
			return nil, err
		}
		s.mu.Lock()
		old := s.places[name]
		if old == nil {
			p := &place{s: s, name: name, id: nuid.Next(), value: value, left: make(chan struct{})}
			s.places[name] = p
			s.mu.Unlock()
			return p, nil
		}
		leaving := old.leaving
		s.mu.Unlock()
		if !leaving {
			return nil, api.Errorf(api.KindAlreadyHeld, "this session already holds or is waiting for %q", name)
		}
		select {
		case <-old.left:
		case <-s.Done():
		case <-ctx.Done():
			return nil, transport.WithCause(api.Errorf(api.KindTimeout, "the session is still leaving the queue for %q", name), ctx)
		}
	}
}

// gone: the place is not in the queue any more. The first word counts.
func (p *place) gone(err error) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if p.s.places[p.name] == p {
		delete(p.s.places, p.name)
		p.err = err
		close(p.left)
	}
}

// enter takes a place in the queue for a name and waits until it is the first. With try, it
// returns errTaken instead of queueing. With a slot, it waits for that instead.
func (s *Session) enter(ctx context.Context, name string, value []byte, try bool, slot *slot) (*hold, error) {
	p, err := s.reserve(ctx, name, value)
	if err != nil {
		return nil, err
	}
	both, cancel := s.Context(s.store.in(ctx))
	defer cancel()
	switch p.tries, p.slot = try, slot; {
	case try:
		err = p.try(both)
	case slot != nil:
		err = s.client.acrossLogin(both, func() error { return p.awaitSlot(both) })
	default:
		err = s.client.acrossLogin(both, func() error { return p.await(both) })
	}
	if lost := s.Err(); lost != nil {
		p.gone(lost)
		return nil, lost
	}
	if err != nil {
		if kind := api.KindOf(err); p.fence == 0 && (try || !kind.Retryable()) && !kind.Unknown() {
			p.gone(err) // it was never in
		} else {
			p.leave()
			if kind == api.KindTimeout && ctx.Err() != nil && !try {
				err = transport.WithCause(api.Errorf(kind, "timed out waiting for %q: another session may hold it", name), ctx)
			}
		}
		return nil, err
	}
	return newHold(p), nil
}

// try takes the name if nobody holds it.
func (p *place) try(ctx context.Context) error {
	free := LockHeld(p.name, 0)
	if p.slot != nil {
		free = p.slot.unchanged
	}
	c, unused := p.s.client, p.otherKindUnused()
	res, err := c.Txn().If(free, unused).Then(p.put()).Else(c.Txn().If(unused).Op()).MsgID(p.id).Commit(ctx)
	switch {
	case api.KindOf(err) == api.KindLeaseNotFound:
		p.s.cancel(err)
	case err != nil:
	case res.Succeeded:
		p.fence = res.Revision
	case len(res.Results) == 1 && res.Results[0].Txn != nil && !res.Results[0].Txn.Succeeded:
		return p.errOtherKind()
	default:
		return errTaken
	}
	return err
}

// put returns the operation that adds the place to its queue.
func (p *place) put() Op { return Put(contender(p.name, p.s.lease), p.value, WithLease(p.s.lease)) }

// otherKindUnused returns the comparison that a lock's name is not in use as a semaphore, or the other way round.
func (p *place) otherKindUnused() Compare {
	if p.slot != nil {
		return LockHeld(p.slot.name, 0)
	}
	return LockHeld(lockkey.SemaphoreQueue(p.name), 0)
}

// errOtherKind returns the error for a false otherKindUnused.
func (p *place) errOtherKind() error {
	if p.slot != nil {
		return lockkey.ErrLock(p.slot.name)
	}
	return lockkey.ErrSemaphore(p.name)
}

// await asks until the place is the first of its queue.
func (p *place) await(ctx context.Context) error {
	for {
		resp, err := p.campaign(ctx, min(max(p.s.ttl, shortestWait), longestWait))
		switch kind := api.KindOf(err); {
		case err == nil && p.fence != 0 && resp.GetFence() != p.fence:
			// The store had neither the id nor the place.
			p.fence = resp.GetFence()
			return p.errDeleted()
		case err == nil && resp.GetHeld():
			p.fence = resp.GetFence()
			return nil
		case err == nil:
			p.fence = resp.GetFence()
		case kind == api.KindAlreadyHeld:
			// The store has forgotten the id, and not the place.
			p.fence = modRevision(err)
			return p.observe(ctx)
		case kind == api.KindLeaseNotFound:
			p.s.cancel(err)
			return err
		case kind.Retryable() && ctx.Err() == nil && !p.s.client.conn.Over():
		default:
			return err
		}
	}
}

// campaign sends the request for the place. However often it is sent, there is
// one place.
func (p *place) campaign(ctx context.Context, wait time.Duration) (*kvpb.LockResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+p.s.client.timeout)
	defer cancel()
	var resp kvpb.LockResponse
	req := &kvpb.LockRequest{Name: []byte(p.name), Lease: p.s.lease, WaitMillis: wait.Milliseconds(), Value: p.value}
	_, err := p.s.client.call(ctx, api.SubjectCampaign, p.id, req, &resp)
	return &resp, err
}

// observe waits until the place is the first, without asking for it.
func (p *place) observe(ctx context.Context) error {
	c, own := p.s.client, Key(contender(p.name, p.s.lease))
	for last := (Leader{}); ; {
		now, err := c.Range(ctx, own)
		switch {
		case err != nil:
			return err
		case len(now.KVs) == 0 || now.KVs[0].CreateRevision != p.fence:
			return p.errDeleted()
		}
		if last, err = c.next(ctx, p.name, last.Revision); err != nil {
			return err
		}
		if last.Fence == p.fence {
			return nil
		}
	}
}

func (p *place) errDeleted() error {
	return api.Errorf(api.KindNotHeld, "the place in the queue for %q was deleted", p.name)
}

// leave sees to it that the place is in the queue no more, beside the session.
func (p *place) leave() {
	p.s.mu.Lock()
	again := p.leaving
	p.leaving = true
	p.s.mu.Unlock()
	if again {
		return
	}
	if !p.s.task(func() { p.gone(p.resign(p.s.ctx)) }) {
		p.gone(p.s.Err())
	}
}

// resign leaves the queue. A request for the place whose outcome is unknown may
// still be on its way: it is asked first where that led to.
func (p *place) resign(ctx context.Context) error {
	for pause := newBackoff(); ; {
		var err error
		switch {
		case p.fence != 0:
		case p.tries:
			err = p.try(ctx)
		case p.slot != nil:
			_, err = p.join(ctx)
		default:
			var resp *kvpb.LockResponse
			resp, err = p.campaign(ctx, 0)
			p.fence = resp.GetFence()
			if api.KindOf(err) == api.KindAlreadyHeld {
				p.fence = modRevision(err)
			}
		}
		// A refusal does not show that the place is absent. If the store has forgotten the id of a try, the holder that refuses it
		// may be this place. And if the first request had a note, this one counts as another request with the same id.
		if p.fence != 0 || !api.KindOf(err).Retryable() {
			req := &kvpb.UnlockRequest{Name: []byte(p.name), Lease: p.s.lease, Fence: p.fence}
			err = p.s.client.Call(ctx, api.SubjectResign, req, &kvpb.UnlockResponse{})
			failpoint.Reach(failpoint.LockReleased)
		}
		kind := api.KindOf(err)
		if !kind.Retryable() && !kind.Unknown() || err == nil {
			return err
		}
		if !pause.sleep(ctx, retry.BusyPause) {
			return context.Cause(ctx)
		}
	}
}
