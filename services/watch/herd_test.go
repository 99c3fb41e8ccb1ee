package watch_test

import (
	"fmt"
	"net"
	"runtime"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// herd is many watches of distinct keys on one connection.
type herd struct {
	*watching
	keys    []string
	watches []*client.Watcher
}

const (
	herdSize = 1500 // more than one request takes
	few      = 150  // leaves room for retries on a busy machine
)

// fewRequests fails if the client sends more than a limit of messages during f.
func (h *herd) fewRequests(t *testing.T, what string, limit uint64, f func()) {
	t.Helper()
	before := h.nc.Stats().OutMsgs
	f()
	sent := h.nc.Stats().OutMsgs - before
	t.Logf("%s: %d requests", what, sent)
	if sent > limit {
		t.Errorf("%s took %d requests for %d watches", what, sent, herdSize)
	}
}

// reach waits until all watches have passed a revision.
func (h *herd) reach(t *testing.T, revision int64) {
	t.Helper()
	for _, w := range h.watches {
		waittest.Until(t, "the watch advances", func() bool { return w.Through().Revision >= revision })
	}
}

func TestWatchesCatchUpTogether(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.serveRevision()
	n.commit("/other")
	stop := start(t, n, "watch-1", 0)
	var offline sync.Mutex // while the test holds it, the client neither connects nor receives
	nc := connect.NATS(t, n.bus.URL(), nats.ReconnectBufSize(-1), nats.SetCustomDialer(gatedDialer{&offline}))
	h := &herd{watching: &watching{n, nc, client.New(nc, client.Timeout(patience))}, watches: make([]*client.Watcher, herdSize)}
	t.Cleanup(h.c.Close)
	must.OK(t, nc.Flush())           // the server's second INFO makes the client ask for its limits
	h.watch(t, client.Key("/other")) // the fan-out answers

	h.fewRequests(t, "creating them faster than the fan-out answers", few, func() {
		var wg sync.WaitGroup
		offline.Lock()
		for i := range herdSize {
			key := fmt.Sprint("/herd/", i)
			h.keys = append(h.keys, key)
			subscriptions := nc.NumSubscriptions()
			wg.Go(func() {
				var err error
				if h.watches[i], err = h.c.Watch(t.Context(), client.Key(key), client.From(2)); err != nil {
					t.Error(err)
				}
			})
			for nc.NumSubscriptions() == subscriptions && !t.Failed() { // one at a time
				runtime.Gosched()
			}
		}
		offline.Unlock()
		wg.Wait()
		if t.Failed() {
			t.FailNow()
		}
	})
	h.fewRequests(t, "a new stream", few, func() {
		last := n.commit("/other")
		n.update(func(fanout.Instant) { n.rules.Reopen() })
		h.reach(t, last)
	})
	h.fewRequests(t, "a reconnect in which all keys changed", few, func() {
		published := make(chan *nats.Msg, 1000)
		must.OK(t, must.Err(dial(t, n).ChanSubscribe(api.SubjectTailKey+"last", published)))
		offline.Lock()
		must.OK(t, nc.ForceReconnect())
		changed := n.commit(h.keys...)
		waittest.Until(t, "the events are published", func() bool { n.commit("/last"); return len(published) > 0 })
		offline.Unlock()
		for i, w := range h.watches {
			reads(t, w, changed, changed, h.keys[i])
		}
	})
	h.fewRequests(t, "a fan-out that knows nothing of the past", few, func() {
		stop()
		changed := n.commit(h.keys[0])
		last := n.commit("/other")
		start(t, n, "watch-2", 0)
		reads(t, h.watches[0], changed, changed, h.keys[0])
		h.reach(t, last)
	})
}

// gatedDialer waits for the lock before it connects, and before a read of its connections returns.
type gatedDialer struct{ gate *sync.Mutex }

func (d gatedDialer) Dial(network, address string) (net.Conn, error) {
	d.gate.Lock()
	defer d.gate.Unlock()
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return gatedConn{conn, d.gate}, nil
}

type gatedConn struct {
	net.Conn
	gate *sync.Mutex
}

func (c gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.Lock()
	defer c.gate.Unlock()
	return n, err
}
