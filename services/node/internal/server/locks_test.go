package server

import (
	"context"
	"testing"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Waiters must retry if events are dropped, since one of those may have given them the lock.
func TestLockWaitersRetryAfterMissedEvents(t *testing.T) {
	l := newLockWaiters(nil, nil, nil)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	key := []byte("other/0000000000000007")
	half := []*kvpb.Event{{Kv: &kvpb.KeyValue{Key: key, Value: make([]byte, lockEventsBytesMax/2-lockEventBytes-len(key))}}}
	for _, c := range []struct {
		name  string
		apply func()
		retry bool
	}{
		{"events beyond the limit", func() { l.Applied(half, 0); l.Applied(half, 0); l.Applied(half, 0) }, true},
		{"events up to the limit", func() { l.Applied(half, 0); l.Applied(half, 0) }, false},
		{"a revision without events", func() { l.Applied(nil, 5) }, true},
		{"the same revision again", func() { l.Applied(nil, 5) }, false},
	} {
		l.waits = lock.NewWaits()
		l.waits.Add(&lock.Wait{Name: []byte("q"), Lease: 8, Fence: 2, Until: 1}, 0)
		l.count.Store(1)
		c.apply()
		for _, fn := range l.queue.Take(ended) {
			fn()
		}
		if failed := l.waits.Effects().Failed; (len(failed) == 1) != c.retry || c.retry && api.KindOf(failed[0].Err) != api.KindOverloaded {
			t.Errorf("%s: the failed waits are %v", c.name, failed)
		}
		if n := l.events.Load(); n != 0 {
			t.Errorf("%s: the empty queue counts %d bytes", c.name, n)
		}
	}
}
