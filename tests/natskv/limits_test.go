package natskv

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func metric(t *testing.T, address, name string) float64 {
	t.Helper()
	_, text := must.HTTPGet(t, "http://"+address+"/metrics")
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return must.In(t).Get(strconv.ParseFloat(strings.TrimSpace(value), 64))
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

func TestBadInput(t *testing.T) {
	t.Parallel()
	metrics := harness.FreePorts(t, 1)[0]
	c := start(t, harness.Options{Nodes: 1, OwnUsers: true, NodeFlags: []string{"--metrics-listen", metrics}})
	ctx, nc := waittest.Context(t), connect(t, c.URLs[0])
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "small", MaxValueSize: 50})
	stream := func(extra string) *nats.Msg {
		return message("$JS.API.STREAM.CREATE.KV_c", `{"name":"KV_c","subjects":["$KV.c.>"],"max_msgs_per_subject":1`+extra+`}`)
	}
	before := must.In(t).Get(c.Client().Status(ctx)).Revision

	for _, bad := range []struct {
		request        *nats.Msg
		number, reason string
	}{
		{message("$JS.API.STREAM.CREATE.ORDERS", `{"name":"ORDERS"}`), "10052", "streams and object stores"},
		{message("$JS.API.STREAM.INFO.OBJ_files", ""), "10059", "not found"},
		{stream(`,"sources":[{"name":"KV_b"}]`), "10052", "sources"},
		{stream(`,"max_bytes":100,"discard":"old"`), "10052", "max_bytes"},
		{stream(`,"description":"` + strings.Repeat("x", 20_000) + `"`), "10052", "too_large"},
		{stream(`,"` + strings.Repeat("x", 60_000) + `":1`), "10052", "..."},
		{stream(strings.Repeat(" ", 1<<20)), "10003", "bytes"},
		{stream(`,`), "10025", "invalid JSON"},
		{message("$JS.API.STREAM.SNAPSHOT.KV_b", "{}"), "10003", "STREAM.SNAPSHOT"},
		{message("$JS.API.STREAM.MSG.DELETE.KV_b", `{"seq":1}`), "10003", "MSG.DELETE"},
		{message("$JS.API.STREAM.NAMESAKE", ""), "10003", "NAMESAKE"},
		{message("$JS.API.CONSUMER.DURABLE.CREATE.KV_b.d", `{"stream_name":"KV_b","config":{"durable_name":"e"}}`), "10003", "does not match"},
		{message("$JS.API.CONSUMER.NAMES.KV_none", ""), "10059", "not found"},
		{message("$JS.API.DIRECT.GET.KV_b.$KV.b.a.*", ""), "400", "wildcards"},
		{message("$JS.API.CONSUMER.INFO.KV_b.none", ""), "10014", "not found"},
		{message("$JS.API.CONSUMER.MSG.NEXT.KV_b.none", "1"), "409", "Consumer Deleted"},
		{message("$JS.API.DIRECT.GET.KV_b", `{"multi_last":["$KV.b.>"]}`), "400", "multi_last"},
		{message("$JS.API.DIRECT.GET.KV_b", ""), "400", "last_by_subj"},
		{message("$JS.API.DIRECT.GET.KV_b.$KV.small.a", ""), "404", "Message Not Found"},
		{consumerRequest("b", `"durable_name":"d","deliver_policy":"new"`), "10012", "would skip entries"},
		{consumerRequest("b", `"ack_policy":"flow_control"`), "10012", "ack policy"},
		{consumerRequest("b", `"filter_subjects":[`+strings.Repeat(`"$KV.b.a",`, api.MaxBucketFilters)+`">"]`), "10012", "4096 filters"},
		{consumerRequest("b", `"description":"`+strings.Repeat("d", 600_000)+`"`), "10012", "bytes"},
		{consumerRequest("b", `"deliver_subject":"_INBOX.a","deliver_group":"q"`), "10012", "deliver_group"},
		{consumerRequest("b", `"deliver_policy":"by_start_time","opt_start_time":"2026-01-01T00:00:00Z"`), "10012", "opt_start_time"},
		{consumerRequest("b", `"filter_subject":"$KV.small.>"`), "10012", "filter"},
		{consumerRequest("b", ordered("kv.put.b.x")), "10012", "inbox"},
		{consumerRequest("b", ordered("kvwatch.b.x")), "10012", "inbox"},
		{consumerRequest("b", ordered("_INBOX.a b")), "10012", "inbox"},
		{consumerRequest("none", ""), "10059", "not found"},
		{message("$KV.none.a", "v"), "10059", "not found"},
		{message("$KV.b", "v"), "10003", "invalid key"},
		{message("$KV.b."+strings.Repeat("k", api.MaxKeyBytes), "v"), "10003", "key"},
		{message("$KV.b.a", "v", "Nats-Batch-Id", "1"), "10003", "Nats-Batch-Id"},
		{message("$KV.b.a", strings.Repeat("v", 4<<20)), "10054", "exceeds maximum"},
		{message("$KV.b.a", "v", "Padding", strings.Repeat("h", 2<<20)), "10054", "exceeds maximum"},
		{message("$KV.small.a", "v", "Padding", strings.Repeat("h", 50)), "10054", "exceeds maximum"},
	} {
		reply, failure := ask(t, nc, bad.request)
		if !strings.HasPrefix(failure, bad.number+" ") || !strings.Contains(failure, bad.reason) || len(reply.Data) > 1024 {
			t.Errorf("%.60s %.80s: %.200q, want %s with %q", bad.request.Subject, bad.request.Data, failure, bad.number, bad.reason)
		}
	}

	// A request whose reply subject is no inbox is neither applied nor answered.
	for _, reply := range []string{"kv.put.b.reply", "kvwatch.b.reply", "$KV.b.reply"} {
		must.OK(t, nc.PublishRequest("$KV.b.a", reply, []byte("v")))
	}
	if _, err := kv.Get(ctx, "a"); !errors.Is(err, jetstream.ErrKeyNotFound) {
		t.Errorf("get: %v", err)
	}
	if n := metric(t, metrics, "kvorum_natskv_unanswered_total"); n != 3 {
		t.Errorf("%v requests were dropped", n)
	}
	if after := must.In(t).Get(c.Client().Put(ctx, "/last", nil)).Revision; after != before+1 {
		t.Errorf("bad input made %d revisions", after-before-1)
	}
}

func TestConsumersPerConnection(t *testing.T) {
	t.Parallel()
	const limit = 4096
	metrics := harness.FreePorts(t, 1)[0]
	c := start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--metrics-listen", metrics}})
	nc, other := connect(t, c.URLs[0]), connect(t, c.URLs[0])
	kv := bucketOf(t, other, jetstream.KeyValueConfig{Bucket: "b"})
	for i := range limit + 1 {
		inbox := nc.NewInbox()
		must.In(t).Get(nc.Subscribe(inbox, func(*nats.Msg) {}))
		if _, failure := ask(t, nc, consumerRequest("b", ordered(inbox))); (failure == "") != (i < limit) || i == limit && !strings.HasPrefix(failure, "10026") {
			t.Fatalf("consumer %d: %q", i+1, failure)
		}
	}
	expect(t, watch(t, kv, ">"), "current")
	nc.Close()
	c.Until("the consumers to end with their connection", func(context.Context) bool { return metric(t, metrics, "kvorum_natskv_consumers") == 1 })
}

func TestWatcherThatStopsReading(t *testing.T) {
	t.Parallel()
	metrics := harness.FreePorts(t, 1)[0]
	c := start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--metrics-listen", metrics}})
	ctx, native, nc := waittest.Context(t), c.Client(), connect(t, c.URLs[0])
	kv := bucketOf(t, nc, jetstream.KeyValueConfig{Bucket: "b"})
	put(t, kv, "gone", "1")
	stuck := must.In(t).Get(nc.SubscribeSync(nc.NewInbox()))
	if _, failure := ask(t, nc, consumerRequest("b", strings.Replace(ordered(stuck.Subject), fmt.Sprint(int64(time.Hour)), "100000000", 1))); failure != "" {
		t.Fatal(failure)
	}

	// More than the node keeps in memory. The other watch gets all of it.
	w, large := watch(t, kv, "large", jetstream.UpdatesOnly(), jetstream.MetaOnly()), strings.Repeat("v", 1<<20)
	for i := range 40 {
		put(t, kv, "large", fmt.Sprint(i, large))
		expect(t, w, "large=")
		if i == 3 {
			must.In(t).Get(native.Delete(ctx, "/b/gone", client.WithPrev()))
		}
	}
	put(t, kv, "large", "last")

	final, entries := map[string]string{}, 0
	for answering := false; final["$KV.b.large"] != "last"; {
		switch m := must.In(t).Get(stuck.NextMsgWithContext(ctx)); {
		case m.Header.Get("Nats-Consumer-Stalled") != "":
			if !answering && entries > 3 {
				t.Fatalf("%d entries were sent without an answer to flow control", entries)
			}
			answering = true
			must.OK(t, nc.Publish(m.Header.Get("Nats-Consumer-Stalled"), nil))
		case m.Header.Get("Status") == "":
			entries++
			final[m.Subject] = m.Header.Get("KV-Operation") + string(m.Data)
		}
	}
	if final["$KV.b.gone"] != "DEL" || metric(t, metrics, "kvorum_natskv_lagging_total") == 0 {
		t.Fatalf("after %d entries, the deleted key is %q", entries, final["$KV.b.gone"])
	}
}
