package natskv

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestBucketsOfSeveralSteps purges and deletes buckets that are too large for one command.
func TestBucketsOfSeveralSteps(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, native, nc := waittest.Context(t), c.Client(), connect(t, c.URLs[0])
	js := must.In(t).Get(jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(200)))
	fill := func(t *testing.T, name string) jetstream.KeyValue {
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: name})
		for i := range 9000 {
			must.In(t).Get(js.PublishAsync(fmt.Sprintf("$KV.%s.m%04d", name, i), nil, jetstream.WithStallWait(time.Minute)))
		}
		<-js.PublishAsyncComplete()
		return kv
	}
	count := func(prefix string) int64 {
		return must.In(t).Get(native.Range(ctx, client.Prefix(prefix), client.CountOnly())).Count
	}
	// whileWriting runs fn while pairs of keys are put: one before the old keys, then one after them.
	whileWriting := func(kv jetstream.KeyValue, fn func()) {
		var writers sync.WaitGroup
		done := make(chan struct{})
		for w := range 8 {
			writers.Go(func() {
				for i := 0; ; i++ {
					kv.Put(ctx, fmt.Sprintf("a%d-%d", w, i), nil)
					kv.Put(ctx, fmt.Sprintf("z%d-%d", w, i), nil)
					select {
					case <-done:
						return
					default:
					}
				}
			})
		}
		defer writers.Wait()
		defer close(done)
		fn()
	}

	t.Run("a purge spares later writes", func(t *testing.T) {
		kv := fill(t, "purged")
		whileWriting(kv, func() { must.OK(t, must.In(t).Get(js.Stream(ctx, "KV_purged")).Purge(ctx)) })
		if a, m, z := count("/purged/a"), count("/purged/m"), count("/purged/z"); m > 0 || z < a {
			t.Errorf("%d old keys are left, and of the pairs %d first and %d second keys", m, a, z)
		}
	})

	t.Run("a deletion leaves no keys of writers", func(t *testing.T) {
		whileWriting(fill(t, "busy"), func() { must.OK(t, js.DeleteKeyValue(ctx, "busy")) })
		if n := count("/busy/"); n > 0 {
			t.Errorf("%d keys are left", n)
		}
	})

	t.Run("the leader finishes a deletion", func(t *testing.T) {
		fill(t, "left")
		var step kvpb.BucketPurgeResponse
		must.OK(t, native.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "left"}, &step))
		if len(step.Next) == 0 {
			t.Fatal("one step deleted everything")
		}
		c.Until("a new bucket", func(ctx context.Context) bool {
			_, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "left"})
			return err == nil
		})
		if n := count("/left/"); n > 0 {
			t.Errorf("the new bucket has %d keys", n)
		}
	})
}
