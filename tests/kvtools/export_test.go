package kvtools

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// startMigration starts a JetStream server and a cluster of their own, for commands that take all buckets.
func startMigration(t *testing.T, o server.Options) *migration {
	t.Parallel()
	url, c := startJetStream(t, o).ClientURL(), harness.Start(t, harness.Options{Nodes: 1, NatsKV: true})
	return &migration{T: t, ctx: bounded(t), url: url, cluster: c, native: c.Client(), from: dial(t, url), to: dial(t, c.URLs[0])}
}

// all runs import or export without a bucket, and checks its success and output.
func (m *migration) all(command string, succeeds bool, want ...string) {
	m.Helper()
	out, err := harness.Command(m.T, "kvorum", "--server", m.cluster.URLs[0], "--timeout", "1m", command, "nats-kv", m.url).CombinedOutput()
	if (err == nil) != succeeds {
		m.Fatalf("%s: %v\n%s", command, err, out)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			m.Errorf("%s: want %q in:\n%s", command, text, out)
		}
	}
}

func TestImportOfAllBuckets(t *testing.T) {
	m := startMigration(t, server.Options{})
	m.all("import", false, "the source has no buckets")
	create := func(name string) {
		m.bucket, m.source = name, must.In(t).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: name, History: 3}))
		m.put("key", "1", name)
	}
	create("a")
	create("z")
	must.In(t).Get(m.from.CreateStream(m.ctx, jetstream.StreamConfig{Name: "orders"}))
	must.In(t).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "mirror", Mirror: &jetstream.StreamSource{Name: "a"}}))
	m.all("import", false, "bucket a is imported", "bucket z is imported", "bucket mirror: the bucket is a mirror",
		"streams and object stores are not imported; the source has 1", "1 of 3 buckets")
	m.wantEqual()
	must.OK(t, m.from.DeleteKeyValue(m.ctx, "mirror"))
	m.all("import", true, "entries copied: 0, already present: 2")

	// Writes to z keep the import running until it has found the new bucket.
	z := m.source
	follow := func(idle string) *harness.Process {
		return harness.Background(t, harness.Command(t, "kvorum", "--server", m.cluster.URLs[0], "import", "nats-kv", m.url, "--until-idle", idle))
	}
	following := follow("3s")
	arrives := func(key string) {
		m.cluster.Until("the import of "+key, func(ctx context.Context) bool {
			must.In(t).Get(z.PutString(m.ctx, "busy", "1"))
			return must.Err(m.native.Get(ctx, key)) == nil
		})
	}
	arrives("/z/busy")
	create("new")
	arrives("/new/key")
	following.Kill()

	// A bucket that fails is reported at once, not only when the source is idle.
	must.In(t).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "mirror", Mirror: &jetstream.StreamSource{Name: "a"}}))
	follow("1h").AwaitLog("the import continues without this bucket")
}

// Buckets return to JetStream with what was written in Kvorum.
func TestWayBack(t *testing.T) {
	m := startMigration(t, server.Options{})
	config := jetstream.KeyValueConfig{Bucket: "db", History: 3, Description: "primaries", MaxBytes: 1 << 20}
	m.bucket, m.source = "db", must.In(t).Get(m.from.CreateKeyValue(m.ctx, config))
	m.put("a.b", "1", "2")
	m.put("deleted", "1")
	m.put("purged", "1")
	m.all("import", true)

	db := must.In(t).Get(m.to.KeyValue(m.ctx, "db"))
	must.OK(t, db.Delete(m.ctx, "deleted"))
	must.OK(t, db.Purge(m.ctx, "purged"))
	m.putNative("a/b", "\x00\xff\n")
	m.putNative("system:node", "")
	for i := range 600 { // several pages
		must.In(t).Get(m.to.PublishAsync(fmt.Sprint("$KV.db.many.", i), []byte("1")))
	}
	<-m.to.PublishAsyncComplete()
	seen := must.In(t).Get(db.PutString(m.ctx, "last", "1"))

	sessions := must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "sessions", History: 2, TTL: time.Hour, LimitMarkerTTL: time.Minute}))
	must.In(t).Get(sessions.PutString(m.ctx, "usual", "1"))
	must.In(t).Get(sessions.Create(m.ctx, "short", []byte("1"), jetstream.KeyTTL(30*time.Minute)))
	must.In(t).Get(m.native.Put(m.ctx, "/sessions/permanent", []byte("1")))
	must.In(t).Get(m.native.Put(m.ctx, "/sessions/leased", []byte("old")))
	must.In(t).Get(m.native.Put(m.ctx, "/sessions/leased", []byte("1"), client.WithLease(must.In(t).Get(m.native.GrantLease(m.ctx, time.Hour)).ID)))

	m.all("export", false, "bucket db: the target has a bucket of this name", "bucket sessions is exported", "were skipped: 1", "1 of 2 buckets")
	if got := m.entries(m.from); len(got) != 3 {
		t.Errorf("the existing bucket was changed: %v", got)
	}
	stream := must.In(t).Get(m.from.Stream(m.ctx, "KV_sessions"))
	for key, want := range map[string]string{"usual": "", "short": "30m0s", "permanent": "never"} {
		if got := must.In(t).Get(stream.GetLastMsgForSubject(m.ctx, "$KV.sessions."+key)).Header.Get(jetstream.MsgTTLHeader); got != want {
			t.Errorf("%s has the TTL %q, want %q", key, got, want)
		}
	}
	if n := stream.CachedInfo().State.Msgs; n != 3 {
		t.Errorf("sessions has %d entries, want 3", n)
	}

	for _, bucket := range []string{"db", "sessions"} {
		must.OK(t, m.from.DeleteKeyValue(m.ctx, bucket))
	}
	m.all("export", true, "bucket db is exported", "bucket sessions is exported")
	m.wantEqual()
	// A program that creates its bucket at every start finds the same settings.
	back := must.In(t).Get(m.from.CreateKeyValue(m.ctx, config))
	// A watch that resumes with a revision of Kvorum gets every entry.
	if first := must.In(t).Get(back.History(m.ctx, "a.b"))[0].Revision(); first <= seen {
		t.Errorf("the first revision is %d, and a client of Kvorum has seen %d", first, seen)
	}
}

func TestFailedExportLeavesNoBucket(t *testing.T) {
	m := startMigration(t, server.Options{MaxPayload: 4096})
	db := must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "db"}))
	must.In(t).Get(db.PutString(m.ctx, "small", "1"))
	must.In(t).Get(db.Put(m.ctx, "large", make([]byte, 5000)))
	m.all("export", false, "$KV.db.large", "maximum payload", "was deleted")
	if _, err := m.from.KeyValue(m.ctx, "db"); err == nil {
		t.Error("the incomplete bucket exists")
	}
}

// JetStream closes the connection at a subject that is too long.
func TestLongKeyFailsOnlyItsBucket(t *testing.T) {
	m := startMigration(t, server.Options{})
	for _, m.bucket = range []string{"a", "b"} {
		must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket}))
		m.putNative(strings.Repeat(":", 900), "1")
	}
	must.In(t).Get(m.native.Put(m.ctx, "/a/long"+strings.Repeat(":", 1100), nil))
	must.In(t).Get(m.native.Put(m.ctx, "/a/later", nil))
	m.all("export", false, "writing $KV.a.long", "max_control_line", "was deleted", "bucket b is exported")
	m.wantEqual()
	if _, err := m.from.KeyValue(m.ctx, "a"); err == nil {
		t.Error("the incomplete bucket exists")
	}
}

// Kvorum answers JetStream's requests, so a wrong URL can lead to the cluster itself.
func TestMigrationToItself(t *testing.T) {
	m := startMigration(t, server.Options{})
	must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "db"}))
	m.url = m.cluster.URLs[0]
	m.all("export", false, "the target is this Kvorum cluster")
	m.all("import", true, "the source is this Kvorum cluster")
}

// In a bucket without a TTL, only the header tells the keys that outlive a later one.
func TestExportKeepsNever(t *testing.T) {
	m := startMigration(t, server.Options{})
	must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: "b", LimitMarkerTTL: time.Minute}))
	must.In(t).Get(m.to.Publish(m.ctx, "$KV.b.usual", nil))
	must.In(t).Get(m.to.PublishMsg(m.ctx, &nats.Msg{Subject: "$KV.b.permanent", Header: nats.Header{"Nats-TTL": {"never"}}}))
	t.Log(m.stderr("export", "nats-kv", m.url, "b"))
	stream := must.In(t).Get(m.from.Stream(m.ctx, "KV_b"))
	for key, want := range map[string]string{"usual": "", "permanent": "never"} {
		if got := must.In(t).Get(stream.GetLastMsgForSubject(m.ctx, "$KV.b."+key)).Header.Get("Nats-TTL"); got != want {
			t.Errorf("%s has the TTL %q", key, got)
		}
	}
}
