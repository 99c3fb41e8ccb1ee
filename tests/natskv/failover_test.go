package natskv

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// quietWatch is an ordered consumer without heartbeats, so only a node can make its client resume.
func quietWatch(t *testing.T, nc *nats.Conn, bucket string) *nats.Subscription {
	t.Helper()
	sub := must.In(t).Get(nc.SubscribeSync(nc.NewInbox()))
	if _, failure := ask(t, nc, consumerRequest(bucket, ordered(sub.Subject)+`,"filter_subject":"$KV.`+bucket+`.quiet"`)); failure != "" {
		t.Fatal(failure)
	}
	return sub
}

func expectReset(t *testing.T, sub *nats.Subscription) {
	t.Helper()
	if meta := must.In(t).Get(must.In(t).Get(sub.NextMsg(patience)).Metadata()); meta.Sequence.Consumer == 1 {
		t.Fatalf("got the entry %+v, want one with a wrong count", meta)
	}
}

var metricsAddress = regexp.MustCompile(`metrics=http://([^/]+)/`)

func TestWatchesResume(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{NodeFlags: []string{"--metrics-listen", "127.0.0.1:0"}})
	victim := c.Leader()
	survivor := (victim + 1) % 3
	settings := jetstream.KeyValueConfig{Bucket: "b", History: 5}
	writer := bucketOf(t, connect(t, c.URLs[survivor]), settings)
	moving, staying := connect(t, c.URLs[victim]+","+c.URLs[survivor]), connect(t, c.URLs[victim])
	moved, returned := quietWatch(t, moving, "b"), quietWatch(t, staying, "b")
	w := watch(t, bucketOf(t, moving, settings), ">")
	expect(t, w, "current")
	put(t, writer, "before", "1")
	expect(t, w, "before=1")
	for _, node := range []int{survivor, (victim + 2) % 3} {
		c.Until("the other nodes to know the watches", func(context.Context) bool {
			address := metricsAddress.FindStringSubmatch(c.Nodes[node].Log())[1]
			return metric(t, address, "kvorum_natskv_resumable_watches") >= 3
		})
	}

	c.Nodes[victim].Kill()
	killed := time.Now()
	expectReset(t, moved)
	put(t, writer, "after", "1")
	expect(t, w, "after=1")
	t.Logf("the stock watch resumed %v after the leader's death", time.Since(killed))

	c.Nodes[victim].Start()
	expectReset(t, returned)
}

// Clients at followers write while the leader dies. Their writes are passed on, and
// repeated, by their node.
func TestForwardedWritesTakeEffectOnce(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	leader := c.Leader()
	settings := jetstream.KeyValueConfig{Bucket: "b"}
	ctx, stop := context.WithCancel(waittest.Context(t))
	var wg sync.WaitGroup
	var total atomic.Int64
	acknowledged, unknown := make([]int64, 16), make([]int64, 16)
	for i := range acknowledged {
		kv := bucketOf(t, connect(t, c.URLs[(leader+1+i%2)%3]), settings)
		wg.Go(func() {
			for ctx.Err() == nil {
				switch _, err := kv.PutString(waittest.Context(t), strconv.Itoa(i), "v"); {
				case err == nil:
					acknowledged[i]++
					total.Add(1)
				case strings.Contains(err.Error(), "may have taken effect"):
					unknown[i]++
				case errorCode(err) != 10008:
					t.Errorf("put: %v", err)
					return
				}
			}
		})
	}
	progress := func() {
		goal := total.Load() + 300
		c.Until("writes", func(context.Context) bool { return total.Load() >= goal || t.Failed() })
	}
	progress()
	c.Nodes[leader].Kill()
	progress()
	stop()
	wg.Wait()
	native := c.ClientOf((leader + 1) % 3)
	for i, n := range acknowledged {
		if got := must.In(t).Get(native.Get(waittest.Context(t), "/b/"+strconv.Itoa(i))).Version; got < n || got > n+unknown[i] {
			t.Errorf("client %d: %d puts took effect, %d were acknowledged and %d had an unknown outcome", i, got, n, unknown[i])
		}
	}

	// Without a quorum there is an error, and never an old value.
	c.Nodes[(leader+2)%3].Kill()
	nc := connect(t, c.URLs[(leader+1)%3])
	if _, failure := ask(t, nc, message("$JS.API.DIRECT.GET.KV_b.$KV.b.0", "")); !strings.HasPrefix(failure, "500 ") {
		t.Errorf("a get without a quorum: %q", failure)
	}
}
