package client

import (
	"cmp"
	"context"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/lockkey"
)

// Semaphore is a lock that a limited number of sessions hold at the same time. Its queue is fair. It
// has the methods of Mutex. But several fences are valid at once, so other systems must not refuse a lower one. Guard writes with
// Held; LockHeld does not apply.
//
// A name is either a Semaphore, or a Mutex or Election: while one kind is in use, the other fails with ErrBadRequest.
//
// A session holds at most one slot of a semaphore. Each contender applies the limit that it was created with, so the largest limit
// bounds the number of holders.
//
// A waiting contender watches every change of the semaphore's queue. If no watch fan-out (kvorum-watch) is running, it notices a
// free slot only after some seconds.
type Semaphore struct {
	seat
	base   string // the name without the suffix of the queue
	limit  int
	holder string
}

// SemaphoreOption configures a Semaphore.
type SemaphoreOption func(*Semaphore)

// SemaphoreHolder sets a description of this contender, for people who list the queue.
func SemaphoreHolder(text string) SemaphoreOption { return func(m *Semaphore) { m.holder = text } }

// NewSemaphore returns the semaphore of that name, for a session. limit must be at least 1.
func NewSemaphore(s *Session, name string, limit int, opts ...SemaphoreOption) *Semaphore {
	m := &Semaphore{s: s, name: lockkey.SemaphoreQueue(name), base: name, limit: limit}
	for _, o := range opts {
		o(m)
	}
	return m
}

// Lock waits for a slot of the semaphore, as Mutex.Lock waits for the lock. It returns the create revision of the key that the
// method Key names.
func (m *Semaphore) Lock(ctx context.Context) (fence int64, err error) {
	if err := m.check(); err != nil {
		return 0, err
	}
	return m.takeSlot(ctx, lockkey.SlotValue(m.limit, m.holder), false, &slot{name: m.base, limit: m.limit})
}

// TryLock takes a slot if one is free. Otherwise ok is false; TryLock never waits in the queue. After an error, the caller holds
// no slot: if a slot may have been taken, it is released in the background.
func (m *Semaphore) TryLock(ctx context.Context) (fence int64, ok bool, err error) {
	if err := m.check(); err != nil {
		return 0, false, err
	}
	for {
		s := &slot{name: m.base, limit: m.limit}
		queue, err := m.s.client.Snapshot(m.s.store.in(ctx), Prefix(m.name+"/"))
		if err != nil || s.full(queue, m.name, queue.Revision()+1) {
			return 0, false, cmp.Or(m.s.Err(), err)
		}
		s.unchanged = CreateRevision(m.name + "/").Every().Less(queue.Revision() + 1)
		fence, err = m.takeSlot(ctx, lockkey.SlotValue(m.limit, m.holder), true, s)
		if api.KindOf(err) != errTaken.Kind { // errTaken means that another contender has joined since the snapshot
			return fence, err == nil, err
		}
	}
}

// Unlock releases the slot, as Mutex.Unlock does the lock.
func (m *Semaphore) Unlock(ctx context.Context) error { return m.giveUp(ctx) }

// Held returns a comparison for transactions that is true while the slot that was taken last is still held. If no slot was taken,
// the comparison is always false.
func (m *Semaphore) Held() Compare {
	fence := m.Fence()
	if fence == 0 {
		fence = -1 // not 0, which would be true if the key does not exist
	}
	return CreateRevision(m.Key()).Equal(fence)
}

func (m *Semaphore) check() error {
	switch {
	case m.base == "":
		return api.Errorf(api.KindBadKey, "the semaphore's name is empty")
	case m.limit < 1:
		return api.Errorf(api.KindBadRequest, "the semaphore's limit is %d: want at least 1", m.limit)
	}
	return nil
}
