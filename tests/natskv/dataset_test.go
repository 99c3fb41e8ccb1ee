package natskv

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestOneDataset(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true})
	ctx, native, nc := waittest.Context(t), c.Client(), connect(t, c.URLs[0])
	js := must.In(t).Get(jetstream.New(nc))

	t.Run("all APIs see the same keys", func(t *testing.T) {
		must.In(t).Get(native.Put(ctx, "/db/adopted", []byte("old")))
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "db", History: 3})
		w := watch(t, kv, ">")
		expect(t, w, "adopted=old", "current")

		revision := put(t, kv, "web-1/2.port", "80")
		if got := must.In(t).Get(native.Get(ctx, "/db/web-1.2/port")); string(got.Value) != "80" || uint64(got.ModRevision) != revision {
			t.Fatalf("natively: %+v", got)
		}
		must.In(t).Get(native.Put(ctx, "/db/a b", []byte("space")))
		must.In(t).Get(native.Delete(ctx, "/db/web-1.2/port"))
		c.Until("etcd's API", func(context.Context) bool { // "/db/etcd" and "e"
			resp, err := http.Post("http://"+c.Etcd[0]+"/v3/kv/put", "application/json", strings.NewReader(`{"key":"L2RiL2V0Y2Q=","value":"ZQ=="}`))
			return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
		})
		expect(t, w, "web-1/2.port=80", "a=x20b=space", "web-1/2.port deleted", "etcd=e")
		if got := describe(must.In(t).Get(kv.Get(ctx, "a=x20b"))); got != "a=x20b=space" {
			t.Fatal(got)
		}
		if e := must.In(t).Get(kv.GetRevision(ctx, "web-1/2.port", revision)); string(e.Value()) != "80" || e.Created().Year() < 2020 {
			t.Fatalf("by revision: %s at %v", describe(e), e.Created())
		}
		must.In(t).Get(kv.Create(ctx, "web-1/2.port", []byte("81"))) // over the marker of a native delete
		expect(t, w, "web-1/2.port=81")

		must.OK(t, js.DeleteKeyValue(ctx, "db"))
		for next(t, w) != "closed" {
		}
		must.In(t).Get(native.Get(ctx, "/db/adopted"))
		if _, err := native.Get(ctx, "/db/web-1.2/port"); !errors.Is(err, client.ErrNotFound) {
			t.Fatalf("a key of the deleted bucket: %v", err)
		}
	})

	t.Run("resuming inside a transaction", func(t *testing.T) {
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "txn"})
		done := must.In(t).Get(native.Txn().Then(client.Put("/txn/a", []byte("1")), client.Put("/txn/b", []byte("1"))).Commit(ctx))
		put(t, kv, "a", "2") // b is now the only entry of the transaction
		expect(t, watch(t, kv, ">", jetstream.ResumeFromRevision(uint64(done.Revision)+1)), "b=1", "a=2", "current")
	})

	t.Run("redelivering a put that follows a delete in its transaction", func(t *testing.T) {
		put(t, bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "zz", History: 5}), "k", "old")
		must.In(t).Get(native.Txn().Then(client.DeleteRange(client.Interval("/zz/k", "")), client.Put("/zz/k", []byte("new"))).Commit(ctx))
		c := must.In(t).Get(js.CreateConsumer(ctx, "KV_zz", jetstream.ConsumerConfig{Durable: "d", AckWait: time.Hour}))
		for range 2 {
			must.OK(t, must.In(t).Get(pullOne(c)).DoubleAck(ctx))
		}
		must.OK(t, must.In(t).Get(pullOne(c)).Nak())
		if again := must.In(t).Get(pullOne(c)); string(again.Data()) != "new" {
			t.Fatalf("redelivered %q", again.Data())
		}
	})

	t.Run("resuming after a compaction", func(t *testing.T) {
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "old", History: 2})
		put(t, kv, "gone", "1")
		seen := put(t, kv, "kept", "1")
		must.In(t).Get(native.Delete(ctx, "/old/gone"))
		put(t, kv, "kept", "2")
		put(t, kv, "kept", "3")
		must.In(t).Get(native.Compact(ctx, must.In(t).Get(native.Put(ctx, "/elsewhere", nil)).Revision, false))
		expect(t, watch(t, kv, ">", jetstream.ResumeFromRevision(seen+1)), "gone deleted", "kept=2", "kept=3", "current")
	})

	t.Run("expiry", func(t *testing.T) {
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "ttl", LimitMarkerTTL: time.Hour})
		w := watch(t, kv, ">", jetstream.UpdatesOnly())
		must.In(t).Get(kv.Create(ctx, "session", []byte("1"), jetstream.KeyTTL(time.Second)))
		expect(t, w, "session=1", "session purged")
		plain := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "nottl"})
		if _, err := plain.Create(ctx, "session", nil, jetstream.KeyTTL(time.Second)); errorCode(err) != 10166 {
			t.Fatalf("a TTL in a bucket without: %v", err)
		}
	})

	t.Run("pages, filters and pulls", func(t *testing.T) {
		kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "many"})
		var keys []string
		for i := range 40 { // 4 MB, so flow control takes part
			keys = append(keys, fmt.Sprintf("k%d.%d", i%2, i))
			put(t, kv, keys[i], strings.Repeat("v", 100_000))
		}
		w := watch(t, kv, ">")
		for i, key := range keys {
			if e := <-w.Updates(); e.Key() != key || e.Delta() != uint64(len(keys)-1-i) {
				t.Fatalf("initial value %d is %s, with %d to follow", i, e.Key(), e.Delta())
			}
		}
		expect(t, w, "current")
		var listed []string
		for key := range must.In(t).Get(kv.ListKeysFiltered(ctx, "k1.*", "*.0")).Keys() {
			listed = append(listed, key)
		}
		if len(listed) != 21 || listed[0] != "k0.0" {
			t.Fatalf("listed %v", listed)
		}

		pulled := must.In(t).Get(js.OrderedConsumer(ctx, "KV_many", jetstream.OrderedConsumerConfig{}))
		messages := must.In(t).Get(pulled.Messages(jetstream.PullMaxBytes(250_000)))
		defer messages.Stop()
		for i, key := range append(slices.Clone(keys), "live") {
			if i == len(keys) {
				put(t, kv, key, "1")
			}
			if m := must.In(t).Get(messages.Next(jetstream.NextContext(ctx))); m.Subject() != "$KV.many."+key {
				t.Fatalf("pulled %s, want %s", m.Subject(), key)
			}
		}
		if _, failure := ask(t, nc, consumerRequest("many", `"name":"idle","deliver_policy":"new","inactive_threshold":600000000000`)); failure != "" {
			t.Fatal(failure)
		}
		for body, want := range map[string]string{`{"no_wait":true}`: "404 No Messages", `{"batch":2,"expires":1000000}`: "408 Request Timeout"} {
			if _, failure := ask(t, nc, message("$JS.API.CONSUMER.MSG.NEXT.KV_many.idle", body)); failure != want {
				t.Errorf("the pull %s: %q", body, failure)
			}
		}
	})
}
