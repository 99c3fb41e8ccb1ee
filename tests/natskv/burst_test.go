package natskv

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// Many clients put a large value at the same moment, in either NATS API. Each gets a reply, none is
// refused for lack of room, and a neighbour's reads are answered meanwhile.
func TestBurstOfLargePuts(t *testing.T) {
	// With the lower limit, the burst fits only if it waits in the clients' sockets.
	for _, limit := range []string{"1GiB", "96MiB"} {
		t.Run(limit, func(t *testing.T) {
			t.Setenv("GOMEMLIMIT", limit)
			burstOfLargePuts(t)
		})
	}
}

func burstOfLargePuts(t *testing.T) {
	clients := 300
	if testing.Short() {
		clients = 60
	}
	c := start(t, harness.Options{Nodes: 1})
	ctx, neighbour, value := waittest.Context(t), connect(t, c.URLs[0]), make([]byte, 500_000)
	put(t, bucketOf(t, neighbour, jetstream.KeyValueConfig{Bucket: "b"}), "small", "value")
	var writers []*nats.Conn
	for range clients {
		writers = append(writers, connect(t, c.URLs[0]))
	}
	for _, prefix := range []string{api.SubjectPut, "$KV.b."} {
		var burst sync.WaitGroup
		var ended, stored atomic.Int64
		for i, nc := range writers {
			burst.Go(func() {
				defer ended.Add(1)
				reply, err := nc.RequestWithContext(ctx, fmt.Sprint(prefix, i), value)
				switch {
				case err != nil:
					t.Errorf("%s%d: %v", prefix, i, err)
				case !strings.Contains(string(reply.Data), `"error"`):
					stored.Add(1)
				case strings.Contains(string(reply.Data), "share"): // on a slow disk, others can reach their deadline
					t.Errorf("%s%d: %s", prefix, i, reply.Data)
				}
			})
		}
		var err error
		waittest.Until(t, "all replies", func() bool {
			_, err = neighbour.RequestWithContext(ctx, api.SubjectGet+"b.small", nil)
			return err != nil || ended.Load() == int64(clients)
		})
		burst.Wait()
		must.OK(t, err)
		if t.Logf("%s: %d stored", prefix, stored.Load()); stored.Load() == 0 {
			t.Errorf("%s: no put was stored", prefix)
		}
	}
}

// Plain publishes get no reply, so a refusal would lose them.
func TestBurstOfPlainPuts(t *testing.T) {
	puts := 40_000
	if testing.Short() { // with the race detector
		puts = 5_000
	}
	c := start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--election-timeout", "5s"}})
	for name, url := range map[string]string{"JetStream": startJetStream(t), "Kvorum": c.URLs[0]} {
		ctx, reader, writer := waittest.Context(t), connect(t, url), connect(t, url)
		kv := bucketOf(t, reader, jetstream.KeyValueConfig{Bucket: "b"})
		for i := range puts {
			must.OK(t, writer.Publish(fmt.Sprint("$KV.b.", i), nil))
		}
		waittest.Until(t, "a put after the burst", func() bool {
			must.OK(t, writer.Publish("$KV.b.last", nil))
			return must.Err(kv.Get(ctx, "last")) == nil
		})
		if stored := int(retried(t, kv.Status).Values()) - 1; stored != puts {
			t.Errorf("%s has stored %d of %d puts", name, stored, puts)
		}
	}
}
