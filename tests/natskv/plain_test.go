package natskv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// A plain publish still waits for a leader when a later request has given up.
func TestPlainPutOutlastsLossOfQuorum(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{})
	leader := c.Leader()
	nc := connect(t, c.URLs[(leader+1)%3])
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	cl := c.ClientOf((leader + 1) % 3)
	c.Nodes[(leader+2)%3].Kill()
	c.Nodes[leader].Kill()
	// If both writes had been sent to the dead leader, the second might have taken effect, so the first could not be repeated.
	c.AwaitStatus("the node to lose its leader", cl, (leader+1)%3, func(s *kvpb.StatusResponse) bool { return s.GetLeader() == "" })
	must.OK(t, nc.Publish("$KV.b.plain", nil))
	if _, err := kv.Put(waittest.Context(t), "request", nil); err == nil {
		t.Fatal("a put has succeeded without a quorum")
	}
	c.Nodes[leader].Start()
	c.Until("the plain put", func(ctx context.Context) bool { return must.Err(kv.Get(ctx, "plain")) == nil })
}

func TestGracefulStopFinishesPlainPuts(t *testing.T) {
	const puts = 10_000
	c := start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--election-timeout", "5s"}})
	nc := connect(t, c.URLs[0])
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	for i := range puts {
		must.OK(t, nc.Publish(fmt.Sprint("$KV.b.", i), nil))
	}
	must.OK(t, nc.FlushTimeout(waittest.Timeout))
	c.Nodes[0].Terminate()
	c.Nodes[0].Start()
	if n := retried(t, kv.Status).Values(); n != puts {
		t.Errorf("%d of %d puts are stored", n, puts)
	}
}

// Many publishers fill a large bucket. Its purge takes effect with one request, and the leader finishes it.
func TestLargeBucketIsFilledAndPurged(t *testing.T) {
	if testing.Short() {
		t.Skip("it writes 66,000 keys")
	}
	const publishers, each = 100, 660
	c := start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--election-timeout", "5s"}})
	nc := connect(t, c.URLs[0])
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	for i := range publishers {
		publisher := connect(t, c.URLs[0])
		for j := range each {
			must.OK(t, publisher.Publish(fmt.Sprintf("$KV.b.%d.%d", i, j), nil))
		}
	}
	waittest.Until(t, "all puts", func() bool { return retried(t, kv.Status).Values() == publishers*each })

	ctx := waittest.Context(t)
	native := func(subject, body string) string {
		return string(must.In(t).Get(nc.RequestWithContext(ctx, subject, []byte(body))).Data)
	}
	if reply := native(api.SubjectBucketPurge, `{"bucket":"b","bulk":true,"background":true}`); !strings.Contains(reply, `"background":true`) {
		t.Fatal(reply)
	}
	if _, err := kv.Get(ctx, "99.99"); !errors.Is(err, jetstream.ErrKeyNotFound) {
		t.Errorf("a get of a purged key: %v", err)
	}
	must.In(t).Get(kv.Create(ctx, "99.98", nil))
	if n := retried(t, kv.Status).Values(); n != 1 {
		t.Errorf("the bucket has %d entries", n)
	}
	waittest.Until(t, "the last key to be deleted", func() bool {
		return strings.Contains(native(api.SubjectGet+"b.99.99", ""), string(api.KindNotFound))
	})
	must.In(t).Get(kv.Get(ctx, "99.98"))
}
