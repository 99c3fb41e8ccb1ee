package natskv

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// Writes that a connection pipelines take effect in order at every node and in both NATS APIs,
// while the leadership moves, and after the leader's death.
func TestPipelinedWritesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	bucketOf(t, connect(t, c.URLs[0]), jetstream.KeyValueConfig{Bucket: "b"})

	burst := 300
	if testing.Short() { // nodes that are built with the race detector cannot keep up with more
		burst = 20
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	// acknowledged counts the writes of each node's two clients.
	acknowledged := make([][2]atomic.Int64, len(c.URLs))
	for node, url := range c.URLs {
		senders := []pipeline.Sender{
			pipeline.KeyValue(connect(t, url), fmt.Sprintf("$KV.b.keyvalue%d.", node)),
			pipeline.Native(connect(t, url), fmt.Sprintf("native%d.", node)),
		}
		for api, send := range senders {
			client := pipeline.Client{Send: send, Ordered: true, Rand: rand.New(rand.NewPCG(uint64(node), uint64(api)))}
			clients.Go(func() {
				for running.Err() == nil {
					ctx, cancel := context.WithTimeout(running, 5*time.Second)
					err := client.Burst(ctx, burst)
					cancel()
					if err != nil {
						t.Errorf("API %d at node %d: %v", api, node, err)
					}
					acknowledged[node][api].Store(int64(client.Acknowledged))
				}
			})
		}
	}
	awaitWrites := func(except int) {
		for node := range acknowledged {
			for api := range acknowledged[node] {
				before := acknowledged[node][api].Load()
				c.Until("acknowledged writes", func(context.Context) bool { return node == except || acknowledged[node][api].Load() > before })
			}
		}
	}

	admin := c.ClientOf(0)
	for range 3 {
		awaitWrites(-1)
		next := c.Nodes[(c.Leader()+1)%3].Name
		c.Until("another leader", func(ctx context.Context) bool {
			return admin.MoveLeader(ctx, next) == nil
		})
	}
	leader := c.Leader()
	c.Nodes[leader].Kill()
	awaitWrites(leader)
	awaitWrites(leader)
}

// A create succeeds only if the purge has taken effect after the put, and before the create.
func TestWildcardPurgeKeepsItsPlace(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	bucketOf(t, connect(t, c.URLs[0]), jetstream.KeyValueConfig{Bucket: "b"})
	for _, url := range c.URLs {
		nc, inbox, replies := connect(t, url), nats.NewInbox(), ""
		sub := must.In(t).Get(nc.SubscribeSync(inbox + ".*"))
		waittest.Until(t, "a round without an election", func() bool {
			writes := []*nats.Msg{
				message("$KV.b.jobs.a", "old"),
				message("$KV.b.jobs.*", "", "KV-Operation", "PURGE", "Nats-Rollup", "sub"),
				message("$KV.b.jobs.a", "new", "Nats-Expected-Last-Subject-Sequence", "0"),
			}
			for i, m := range writes {
				m.Reply = fmt.Sprint(inbox, ".", i)
				must.OK(t, nc.PublishMsg(m))
			}
			replies = ""
			for range writes {
				replies += string(must.In(t).Get(sub.NextMsg(waittest.Timeout)).Data)
			}
			return !strings.Contains(replies, "10008")
		})
		if strings.Contains(replies, "error") {
			t.Errorf("at %s: %s", url, replies)
		}
	}
}
