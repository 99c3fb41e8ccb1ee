package client

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestTryLock(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	mutex := func() *client.Mutex {
		return client.NewMutex(must.In(t).Get(c.NewSession(ctx, client.SessionTTL(patience))), "/l")
	}
	try := func(m *client.Mutex, want bool) {
		t.Helper()
		fence, ok, err := m.TryLock(ctx)
		if err != nil || ok != want || ok && must.In(t).Get(c.Leader(ctx, "/l")).Fence != fence {
			t.Fatalf("fence %d, %t, %v; want %t", fence, ok, err, want)
		}
	}
	first, second := mutex(), mutex()
	try(first, true)
	try(second, false)
	if now := must.In(t).Get(c.Range(ctx, client.All())).Revision; now != first.Fence() {
		t.Errorf("a refused try has written revision %d", now)
	}
	must.OK(t, first.Unlock(ctx))

	// A try with an unknown outcome leaves nothing behind.
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	if _, _, err := second.TryLock(cancelled); !errors.Is(err, client.ErrTimeout) {
		t.Fatal(err)
	}
	try(second, true)
}

func TestWatchOfAPartialSegmentCostsItsOwnKeys(t *testing.T) {
	t.Parallel()
	store, ctx := kvorumtest.Start(t), deadline(t)
	c := store.Connect()
	w := must.In(t).Get(c.Watch(ctx, client.Prefix("flags:")))
	value := make([]byte, 300<<10)
	write := func() uint64 {
		before := c.Conn().Stats().InBytes
		must.OK(t, must.Err(store.Client().Put(ctx, "session:1", value)))
		put := must.In(t).Get(store.Client().Put(ctx, "flags:a", nil))
		expect(t, w, fmt.Sprint(put.Revision, " flags:a"))
		return c.Conn().Stats().InBytes - before
	}
	large := 0
	for range 8 {
		if write() >= uint64(len(value)) {
			large++
		}
	}
	if large > 2 {
		t.Errorf("%d of 8 unrelated values were received", large)
	}
	subscriptions := c.Conn().NumSubscriptions()
	must.In(t).Get(c.Watch(ctx, client.All()))
	if c.Conn().NumSubscriptions() != subscriptions+1 {
		t.Error("a watch of all keys has not subscribed to their events")
	}
	write()
}
