package client

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// A NATS server on the way may let kv.history pass and not kv.sync.
func TestWatchesCatchUpWithoutSync(t *testing.T) {
	t.Parallel()
	f := &fan{b: newBus(t), revision: 1, limit: 3}
	var inFlight, most atomic.Int64
	if _, err := f.b.nc.Subscribe(api.SubjectHistory, func(m *nats.Msg) {
		most.Store(max(most.Load(), inFlight.Add(1)))
		go func() {
			reply := f.history(reads(t, m, &kvpb.HistoryRequest{}))
			inFlight.Add(-1)
			_ = m.RespondMsg(reply) // fails once the test has ended
		}()
	}); err != nil {
		t.Fatal(err)
	}
	must.OK(t, f.b.nc.Flush())
	c := f.b.client()
	keys, watches := make([]string, 200), make([]*client.Watcher, 200)
	for i := range keys {
		var err error
		keys[i] = fmt.Sprint("/k/", i)
		watches[i], err = c.Watch(t.Context(), client.Key(keys[i]), client.From(2))
		must.OK(t, err)
	}
	f.progress()
	f.commit(true, keys...)
	f.set(func() { f.sequence++ })
	f.progress()
	for i, w := range watches {
		expect(t, w, "2 "+keys[i])
	}
	if most.Load() > int64(len(keys))/2 {
		t.Errorf("%d requests were in flight for %d watches", most.Load(), len(keys))
	}
}
