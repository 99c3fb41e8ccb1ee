package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node that gets a bucket only by a snapshot serves its settings, and its history across a compaction.
func TestBucketsAfterSnapshot(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{NatsKV: true, NodeFlags: []string{"--log-retain-bytes", "1048576"}})
	ctx := bounded(t)
	away := (c.Leader() + 1) % 3
	c.Nodes[away].Kill()
	at := func(node int) jetstream.JetStream {
		js, err := jetstream.New(c.ClientOf(node).Conn())
		must.OK(t, err)
		return js
	}
	writer := at((away + 1) % 3)
	c.Until("the bucket and its history", func(ctx context.Context) bool {
		kv, err := writer.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b", History: 3})
		for _, value := range []string{"dropped", "first", "second"} {
			if err == nil {
				_, err = kv.PutString(ctx, "k", value)
			}
		}
		return err == nil && kv.Delete(ctx, "k") == nil
	})
	outgrowLog(t, ctx, c)
	last, err := c.Client().Put(ctx, "/last", nil)
	must.OK(t, err)
	must.OK(t, must.Err(c.Client().Compact(ctx, last.Revision, true)))

	c.Nodes[away].Start()
	sameDigests(t, c)
	if !strings.Contains(c.Nodes[away].Log(), "received a snapshot") {
		t.Fatal("the node came back without a snapshot: the test shows nothing")
	}
	reader := at(away)
	var entries []jetstream.KeyValueEntry
	c.Until("the history at the node with the snapshot", func(ctx context.Context) bool {
		kv, err := reader.KeyValue(ctx, "b")
		if err == nil {
			entries, err = kv.History(ctx, "k")
		}
		return err == nil
	})
	var got []string
	for _, e := range entries {
		got = append(got, fmt.Sprintf("%v %s", e.Operation(), e.Value()))
	}
	if want := []string{"KeyValuePutOp first", "KeyValuePutOp second", "KeyValueDeleteOp "}; !slices.Equal(got, want) {
		t.Errorf("the history is %q, want %q", got, want)
	}
}
