package etcd

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// While their watches keep up, the gateway and the KeyValue service of a node keep no more than the
// last few events, which the node has as well.
func TestNodeKeepsRecentEventsOnce(t *testing.T) {
	const valueBytes, puts, copiesMax = 128 << 10, 128, 4 << 20
	t.Setenv("GODEBUG", "memprofilerate=16384") // the profile has every value
	pprof := harness.FreePorts(t, 1)[0]
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, NatsKV: true, OwnUsers: true, NodeFlags: []string{"--pprof-listen", pprof}})
	ctx, writer := waittest.Context(t), c.Client()

	js := try(jetstream.New(mustconnect.NATS(t, c.URLs[0]))).must(t)
	bucket := try(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "b"})).must(t)
	entries := try(bucket.WatchAll(ctx, jetstream.UpdatesOnly())).must(t).Updates()
	client := try(clientv3.New(clientv3.Config{Endpoints: c.Etcd, Logger: zap.NewNop()})).must(t)
	defer client.Close()
	responses := client.Watch(ctx, "/b/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-responses

	for i := range puts {
		try(writer.Put(ctx, "/b/key", make([]byte, valueBytes))).must(t)
		if entry, response := <-entries, <-responses; entry == nil || len(response.Events) != 1 {
			t.Fatalf("a watch has missed put %d: %v", i, response.Err())
		}
	}
	// Without any, the profile would not show where the copies are.
	if copies := liveBytes(t, pprof, "kvorum/internal/feed."); copies == 0 || copies > copiesMax {
		t.Errorf("the readers of the feed keep %d bytes, want some, and at most %d", copies, copiesMax)
	}
}

// liveBytes returns the sampled live heap of a process that was allocated below a function.
func liveBytes(t *testing.T, pprof, function string) (sum int) {
	t.Helper()
	resp, err := http.Get("http://" + pprof + "/debug/pprof/heap?gc=1&debug=1")
	must.OK(t, err)
	profile, err := io.ReadAll(resp.Body)
	must.OK(t, err)
	must.OK(t, resp.Body.Close())
	_, records, _ := strings.Cut(string(profile), "\n") // after the totals
	for record := range strings.SplitSeq(records, "\n\n") {
		var objects, bytes int
		if _, err := fmt.Sscanf(record, "%d: %d", &objects, &bytes); err == nil && strings.Contains(record, function) {
			sum += bytes
		}
	}
	return sum
}
