package purge

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// The test waits for the delay of purges, which is up to 50 seconds.
func TestPurgeHidesValuesWithoutACompaction(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, options)
	r, probes := plantSecret(t, c)
	kvorum := kvorumOf(t, c)
	console := startConsole(t, c)

	checkDiffs := purgeAmongMany(t, c.Client(), kvorum)

	// A second secret is purged through the KeyValue API, while two watches run.
	native := c.Client()
	running := r.etcd.Watch(r.ctx, "/app/token", clientv3.WithCreatedNotify())
	<-running
	bucket := must.In(t).Get(must.In(t).Get(jetstream.New(r.nc)).KeyValue(r.ctx, "app"))
	entries := must.In(t).Get(bucket.Watch(r.ctx, "token", jetstream.UpdatesOnly()))
	must.In(t).Get(bucket.PutString(r.ctx, "zone", "before"))
	put := int64(must.In(t).Get(bucket.PutString(r.ctx, "token", secret)))
	must.In(t).Get(bucket.PutString(r.ctx, "zone", "after"))
	must.Equal(t, string((<-running).Events[0].Kv.Value), secret)
	must.Equal(t, string((<-entries.Updates()).Value()), secret)
	probes["kvorum log"] = func(*reader) string { return kvorum("log", "/app/") + kvorum("log", "/app/", "--patch") }
	probes["kvorum history"] = func(*reader) string { return kvorum("history", "/app/") }
	probes["kvorum diff"] = func(*reader) string { return kvorum("diff", fmt.Sprint(put), "--key", "/app/") }
	probes["the console's history"] = func(*reader) string { return console(fmt.Sprint("/history?key=/app/token&revision=", put)) }
	probes["the console's changes"] = func(*reader) string { return console("/live?prefix=/app/") }
	probes["old entries"] = asks(api.SubjectBucketEntries, fmt.Sprintf(`{"bucket":"app","revision":"%d"}`, put))
	probes["a transaction that writes"] = asks(api.SubjectTxn, `{"then":[{"get":`+rangeAtRevision+`},{"put":{"key":"/written","value":""}}]}`)
	wantText(t, kvorum("retain", key, "--purge"), "for up to a minute")
	must.OK(t, bucket.Purge(r.ctx, "token"))
	<-running
	<-entries.Updates()
	for _, name := range []string{"kvorum log", "kvorum history", "kvorum diff", "the console's history", "the console's changes", "old entries", "a transaction that writes"} {
		c.Until(name+" to return the secret during the delay", func(context.Context) bool { return strings.Contains(probes[name](r), secret) })
	}

	// Nothing is written meanwhile, so the leader has to end the delay by itself.
	for i := range c.Nodes {
		node := c.ClientOf(i)
		c.Until("the purge to take effect", func(ctx context.Context) bool {
			_, err := node.Get(ctx, "/app/token", client.AtRevision(put), client.Serializable())
			return api.IsPurged(err)
		})
	}
	c.Until("the fan-out to learn of the purge", func(context.Context) bool { return !strings.Contains(probes["native history"](r), secret) })
	must.In(t).Get(bucket.PutString(r.ctx, "token", "new"))
	must.Equal(t, string((<-running).Events[0].Kv.Value), "new")
	must.Equal(t, string((<-entries.Updates()).Value()), "new")
	r.findsNoSecret(c, probes)

	refused := <-r.etcd.Watch(r.ctx, "/app/token", clientv3.WithRev(put))
	must.Equal(t, refused.Err(), rpctypes.ErrCompacted)
	must.Equal(t, refused.CompactRevision > put, true)
	// Other keys keep their history, also at a gateway that has just refused a read.
	must.Equal(t, must.Err(r.etcd.Get(r.ctx, "/app/token", clientv3.WithRev(put))), rpctypes.ErrCompacted)
	must.Equal(t, string(must.In(t).Get(r.etcd.Get(r.ctx, "/app/zone", clientv3.WithRev(put), clientv3.WithSerializable())).Kvs[0].Value), "before")
	must.Equal(t, string((<-r.etcd.Watch(r.ctx, "/app/zone", clientv3.WithRev(2))).Events[0].Kv.Value), "before")
	wantText(t, kvorum("history", "/app/zone"), "before")
	for _, history := range []string{kvorum("history", "/app/"), kvorum("history", "/app/", "--from", fmt.Sprint(put-1))} {
		wantText(t, history, fmt.Sprintf("%d put /app/zone before\n%d purged /app/token\n%d put /app/zone after\n", put-1, put, put+1))
	}
	wantText(t, kvorum("log", "/app/token"), "purged")
	wantText(t, probes["the console's history"](r), "The value was purged.")
	wantText(t, kvorum("revert", "/app/", "--to", fmt.Sprint(put)), `"/app/token" is left out, because its earlier value was purged`)
	must.Equal(t, string(must.In(t).Get(native.Get(r.ctx, "/app/zone")).Value), "before")
	must.Equal(t, string(must.In(t).Get(native.Get(r.ctx, "/app/token")).Value), "new")
	checkDiffs()
	c.CompareDigests()
}

// purgeAmongMany purges a few keys of a large prefix. The function that it returns checks that diff names these, and shows the
// others, both if it reads only the changed keys and if it lists all of them.
func purgeAmongMany(t *testing.T, c *client.Client, kvorum func(...string) string) (check func()) {
	const keys = 1100
	name := func(i int) string { return fmt.Sprintf("/many/%04d", i) }
	var full int64
	for first := 0; first < keys; first += 100 {
		txn := c.Txn()
		for i := range 100 {
			txn.Then(client.Put(name(first+i), []byte("old")))
		}
		full = must.In(t).Get(txn.Commit(t.Context())).Revision
	}
	for _, i := range []int{0, 63, 64, 500, keys - 1} {
		must.In(t).Get(c.Put(t.Context(), name(i), []byte("new")))
		if i != 500 {
			must.In(t).Get(c.Purge(t.Context(), client.Key(name(i))))
		}
	}
	wantDiff := func(removed int) {
		out := kvorum("diff", fmt.Sprint(full), "--key", "/many/")
		must.Equal(t, strings.Count(out, "was purged"), 4)
		must.Equal(t, strings.Count(out, " old\n"), removed)
	}
	return func() {
		wantDiff(1)
		must.In(t).Get(c.DeleteRange(t.Context(), client.Prefix("/many/")))
		wantDiff(keys - 4)
	}
}

// kvorumOf returns a function that runs the command with a cluster, and returns all that it prints.
func kvorumOf(t *testing.T, c *harness.Cluster) func(args ...string) string {
	return func(args ...string) string {
		out, _ := harness.Command(t, "kvorum", append([]string{"--server", c.URLs[0]}, args...)...).CombinedOutput() // the caller checks the output
		return string(out)
	}
}

// startConsole starts a console, and returns a function that gets its pages.
func startConsole(t *testing.T, c *harness.Cluster) func(path string) string {
	address := harness.FreePorts(t, 1)[0]
	p := harness.NewProcess(t, "console", filepath.Join(harness.Bin(), "kvorum-console"), "--listen", address, "--nats", c.URLs[0])
	p.Start()
	p.AwaitLog("serving the console")
	return func(path string) string {
		_, page := must.HTTPGet(t, "http://"+address+path)
		return page
	}
}

func wantText(t *testing.T, output, want string) {
	t.Helper()
	if !strings.Contains(output, want) {
		t.Errorf("got %.2000q, want it to contain %q", output, want)
	}
}
