package kvtools

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// migration is one bucket at a JetStream server, and the cluster to import it into.
type migration struct {
	*testing.T
	ctx      context.Context
	bucket   string
	url      string // of the source
	cluster  *harness.Cluster
	native   *client.Client
	from, to jetstream.JetStream
	source   jetstream.KeyValue
}

func dial(t *testing.T, url string, opts ...nats.Option) jetstream.JetStream {
	return must.In(t).Get(jetstream.New(connect.NATS(t, url, opts...), jetstream.WithDefaultTimeout(patience)))
}

func (m *migration) command(flags ...string) *exec.Cmd {
	args := []string{"--server", m.cluster.URLs[0], "--timeout", "1m", "import", "nats-kv", m.url, m.bucket}
	return exec.CommandContext(m.ctx, filepath.Join(harness.Bin(), "kvorum"), append(args, flags...)...)
}

type importResult struct{ Copied, Present, Kept, Deleted int }

// imports runs an import that must succeed.
func (m *migration) imports(flags ...string) (r importResult, stderr string) {
	m.Helper()
	cmd, errs := m.command(append(flags, "--output", "json")...), &strings.Builder{}
	cmd.Stderr = errs
	out, err := cmd.Output()
	if err != nil || json.Unmarshal(out, &r) != nil {
		m.Fatalf("import: %v\n%s%s", err, out, errs)
	}
	return r, errs.String()
}

func (m *migration) want(want importResult, flags ...string) {
	m.Helper()
	if got, _ := m.imports(flags...); got != want {
		m.Errorf("import %v: %+v, want %+v", flags, got, want)
	}
}

func (m *migration) fails(want string, flags ...string) string {
	m.Helper()
	out, err := m.command(flags...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		m.Errorf("import %v: %v, want %q in: %s", flags, err, want, out)
	}
	return string(out)
}

func (m *migration) put(key string, values ...string) {
	for _, v := range values {
		must.In(m).Get(m.source.PutString(m.ctx, key, v))
	}
}

// entries returns the history of each key of the bucket.
func (m *migration) entries(js jetstream.JetStream) map[string][]string {
	w := must.In(m).Get(must.In(m).Get(js.KeyValue(m.ctx, m.bucket)).WatchAll(m.ctx, jetstream.IncludeHistory()))
	defer w.Stop()
	all := map[string][]string{}
	for e := <-w.Updates(); e != nil; e = <-w.Updates() {
		all[e.Key()] = append(all[e.Key()], fmt.Sprintf("%v %q", e.Operation(), e.Value()))
	}
	return all
}

func (m *migration) wantEqual() {
	m.Helper()
	if got, want := m.entries(m.to), m.entries(m.from); !reflect.DeepEqual(got, want) || len(want) == 0 {
		m.Errorf("Kvorum has %.2000s\nthe source %.2000s", fmt.Sprint(got), fmt.Sprint(want))
	}
}

// wantValue checks a native key; an empty value means that it must not exist.
func (m *migration) wantValue(key, want string) {
	m.Helper()
	if kv, err := m.native.Get(m.ctx, "/"+m.bucket+"/"+key); string(kv.Value) != want {
		m.Errorf("%s is %q (%v), want %q", key, kv.Value, err, want)
	}
}

func (m *migration) putNative(key, value string) {
	must.In(m).Get(m.native.Put(m.ctx, "/"+m.bucket+"/"+key, []byte(value)))
}

func (m *migration) awaitKey(key string) {
	m.cluster.Until("the import of "+key, func(ctx context.Context) bool {
		_, err := m.native.Get(ctx, "/"+m.bucket+"/"+key)
		return err == nil
	})
}

func TestImport(t *testing.T) {
	t.Parallel()
	url := startJetStream(t, server.Options{}).ClientURL()
	c := harness.Start(t, harness.Options{Nodes: 1, NatsKV: true})
	for bucket, test := range map[string]func(*migration){
		"unchecked": testUncheckedKeys,
		"history":   testHistory, "settings": testSettings, "conflicts": testConflicts, "removed": testRemoved, "recreated": testRecreated,
		"interrupted": testInterrupted, "written": testWrittenMeanwhile, "refusals": testRefusals, "secure": testSecureSource,
		"operator": testSourceInOperatorMode, "ephemeral": testEphemeral, "revoked": testRemovedWithTTL, "expired": testExpired,
	} {
		t.Run(bucket, func(t *testing.T) {
			m := &migration{T: t, ctx: bounded(t), bucket: bucket, url: url, cluster: c, native: c.Client(), from: dial(t, url), to: dial(t, c.URLs[0])}
			m.source = must.In(t).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: bucket, History: 3}))
			test(m)
		})
	}
}

func testHistory(m *migration) {
	m.want(importResult{}) // an empty bucket
	m.put("a.b", "1", "2", "3", "4")
	m.put("web-1/2", "", "\x00\xff")
	m.put("deleted", "1")
	m.put("purged", "1")
	m.source.Delete(m.ctx, "deleted")
	m.source.Purge(m.ctx, "purged")
	m.want(importResult{Copied: 8})
	m.wantEqual()
	m.wantValue("a/b", "4")
	m.want(importResult{Present: 8})

	m.put("deleted", "again")
	m.source.Delete(m.ctx, "a.b")
	m.want(importResult{Copied: 2, Present: 7})
	m.wantEqual()
}

func testSettings(m *migration) {
	config := jetstream.KeyValueConfig{Bucket: m.bucket, Description: "sessions", History: 2, TTL: time.Hour, LimitMarkerTTL: time.Minute,
		MaxValueSize: 500, MaxBytes: 1 << 20, Metadata: map[string]string{"team": "a"}}
	m.source = must.In(m).Get(m.from.UpdateKeyValue(m.ctx, config))
	m.put("long", "1")
	must.In(m).Get(m.source.Create(m.ctx, "short", []byte("1"), jetstream.KeyTTL(30*time.Minute)))
	if _, warnings := m.imports(); strings.Contains(warnings, "max_bytes") {
		m.Errorf("the warnings are %q", warnings)
	}
	for key, life := range map[string]time.Duration{"long": time.Hour, "short": 30 * time.Minute} {
		if ttl := must.In(m).Get(m.native.Get(m.ctx, "/settings/"+key)).TTL; ttl >= life || ttl < life-patience {
			m.Errorf("%s has %v left of %v", key, ttl, life)
		}
	}
	// A program that creates its bucket at every start finds the same settings.
	must.In(m).Get(m.to.CreateKeyValue(m.ctx, config))
}

func testConflicts(m *migration) {
	m.put("same", "1")
	m.put("other", "source")
	m.put("new", "1")
	m.putNative("same", "1")
	m.putNative("other", "native")
	m.putNative("own", "native")
	if out := m.fails(`(1): "/conflicts/other"`); !strings.Contains(out, "--on-conflict") {
		m.Error(out)
	}
	if _, err := m.to.KeyValue(m.ctx, m.bucket); err == nil {
		m.Error("a refused import has created the bucket")
	}
	m.wantValue("new", "")
	m.want(importResult{Copied: 1, Present: 1, Kept: 1}, "--on-conflict", "keep")
	m.wantValue("other", "native")

	// A later import does not undo a delete in Kvorum.
	must.In(m).Get(m.native.Delete(m.ctx, "/conflicts/new"))
	m.fails(`(2): "/conflicts/new", "/conflicts/other"`)
	m.want(importResult{Copied: 2, Present: 1}, "--on-conflict", "overwrite")
	m.wantValue("other", "source")
	m.wantValue("new", "1")
	m.wantValue("own", "native")
}

// The source's keys keep their TTL, and those of programs that run against Kvorum are overwritten only on request.
func testEphemeral(m *migration) {
	must.In(m).Get(m.from.UpdateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3, TTL: time.Hour}))
	for _, key := range []string{"leased", "beat", "copied"} {
		m.put(key, "old", "source")
	}
	must.In(m).Get(m.native.Put(m.ctx, "/ephemeral/leased", []byte("native"), client.WithLease(must.In(m).Get(m.native.GrantLease(m.ctx, time.Hour)).ID)))
	must.In(m).Get(m.native.Put(m.ctx, "/ephemeral/beat", []byte("native"), client.WithTTL(time.Hour)))
	if r, stderr := m.imports("--on-conflict", "overwrite"); r.Copied != 2 || !strings.Contains(stderr, "skipped 2 keys") {
		m.Errorf("%+v: %s", r, stderr)
	}
	m.wantValue("leased", "native")
	m.wantValue("beat", "native")
	if kv := must.In(m).Get(m.native.Get(m.ctx, "/ephemeral/copied")); kv.TTL == 0 {
		m.Error("the copy has no TTL")
	}
	m.put("copied", "newer")
	m.imports("--on-conflict", "overwrite")
	m.wantValue("copied", "newer")
	m.imports("--on-conflict", "overwrite", "--include-ephemeral")
	m.wantValue("leased", "source")
	m.wantValue("beat", "source")
}

// A key whose delete marker has left the source is deleted only on request.
func testRemoved(m *migration) {
	m.put("stays", "1")
	m.put("gone", "1")
	m.want(importResult{Copied: 2})
	m.source.Delete(m.ctx, "gone")
	m.source.PurgeDeletes(m.ctx, jetstream.DeleteMarkersOlderThan(-1))
	m.fails(`"/` + m.bucket + `/gone"`)
	m.wantValue("gone", "1")
	m.want(importResult{Present: 1, Deleted: 1}, "--on-conflict", "overwrite")
	m.wantValue("gone", "")
	m.want(importResult{Present: 1})
}

func testRemovedWithTTL(m *migration) {
	must.In(m).Get(m.from.UpdateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3, TTL: 24 * time.Hour}))
	testRemoved(m)
}

// A key that has expired at the source is no conflict, although its copy has time left.
func testExpired(m *migration) {
	must.In(m).Get(m.from.UpdateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3, TTL: time.Hour}))
	m.want(importResult{})
	created := must.In(m).Get(m.from.Stream(m.ctx, "KV_expired")).CachedInfo().Created.UTC()
	note := fmt.Sprintf("imported: revision 1 of %s from the JetStream bucket created %s", created.Add(-2*time.Hour).Format(time.RFC3339), created.Format(time.RFC3339Nano))
	must.In(m).Get(m.native.Put(client.WithNote(m.ctx, note), "/expired/old", []byte("1"), client.WithTTL(time.Hour)))
	m.want(importResult{Deleted: 1})
}

// The revisions of another bucket with the same name are not taken for imported ones.
func testRecreated(m *migration) {
	m.put("a", "old", "old")
	m.want(importResult{Copied: 2})
	m.from.DeleteKeyValue(m.ctx, m.bucket)
	m.source = must.In(m).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3}))
	m.put("a", "new")
	m.fails(`"/recreated/a"`)
	m.want(importResult{Copied: 1}, "--on-conflict", "overwrite")
	m.wantValue("a", "new")
}

// However far a killed import came, the next one copies each remaining entry once.
func testInterrupted(m *migration) {
	const keys = 1500
	for i := range 2 * keys {
		must.In(m).Get(m.from.PublishAsync(fmt.Sprintf("$KV.interrupted.%d", i%keys), fmt.Append(nil, i)))
	}
	<-m.from.PublishAsyncComplete()
	running := harness.Background(m.T, m.command("--until-idle", "1h"))
	m.awaitKey("0")
	running.Kill()
	if r, _ := m.imports(); r.Present == 0 || r.Copied+r.Present != 2*keys {
		m.Errorf("%+v", r)
	}
	m.wantEqual()
}

// Changes during an import are copied, but do not overwrite what Kvorum's clients write.
func testWrittenMeanwhile(m *migration) {
	m.put("first", "1")
	await := harness.Background(m.T, m.command("--until-idle", "1h")).AwaitLog
	m.awaitKey("first")
	m.put("second", "1")
	m.awaitKey("second")
	m.putNative("first", "native")
	m.put("first", "2")
	await(`"/written/first"`)
	m.wantValue("first", "native")
}

// Some clients send keys that nats.go rejects.
func testUncheckedKeys(m *migration) {
	for _, key := range []string{"user:1", "user=x3A1", "é.a*"} {
		must.In(m).Get(m.from.Publish(m.ctx, "$KV.unchecked."+key, []byte(key)))
	}
	m.want(importResult{Copied: 3})
	m.wantEqual()
	m.wantValue("user:1=xRAW", "user:1")
	m.wantValue("user:1", "user=x3A1")
}

func testRefusals(m *migration) {
	must.In(m).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 1}))
	m.fails("exists with a history of 1")
	must.In(m).Get(m.to.UpdateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3}))
	must.In(m).Get(m.from.Publish(m.ctx, "$KV.refusals."+strings.Repeat(":.", 1000)+"a", nil))
	m.fails("more than 4096")
	m.fails("JetStream does not respond", "--source-domain", "other")
	m.bucket = "mirror"
	m.fails("the source has no bucket mirror")
	must.In(m).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, Mirror: &jetstream.StreamSource{Name: "refusals"}}))
	m.fails("is a mirror")
}

func testSecureSource(m *migration) {
	dir := m.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	harness.Output(m.T, exec.Command(filepath.Join(harness.Bin(), "kvorum"), "cert", "ensure", "--dir", dir, "--host", "127.0.0.1", "node=source"))
	config := must.In(m).Get(server.GenTLSConfig(&server.TLSConfigOpts{CertFile: file("source.crt"), KeyFile: file("source.key"), CaFile: file("ca.crt"), Verify: true}))
	s := startJetStream(m.T, server.Options{TLSConfig: config, TLSVerify: true, TLSTimeout: patience.Seconds(), AuthTimeout: patience.Seconds(),
		Username: "app", Password: "s3cret", JetStreamDomain: "old"})
	m.url = s.ClientURL()
	m.from = dial(m.T, m.url, nats.UserInfo("app", "s3cret"), nats.RootCAs(file("ca.crt")), nats.ClientCert(file("source.crt"), file("source.key")))
	m.source = must.In(m).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket}))
	m.put("a", "1")
	os.WriteFile(file("password"), []byte("s3cret\n"), 0o600)

	tls := []string{"--source-ca-file", file("ca.crt"), "--source-cert-file", file("source.crt"), "--source-key-file", file("source.key")}
	m.fails("unknown authority", "--source-user", "app:s3cret")
	m.fails("Authorization Violation", append(tls, "--source-user", "app:wrong")...)
	m.want(importResult{Copied: 1}, append(tls, "--source-user", "app", "--source-password-file", file("password"), "--source-domain", "old")...)
	os.WriteFile(file("context.json"), []byte(`{"user": "app", "password": "s3cret"}`), 0o600)
	m.want(importResult{Present: 1}, append(tls, "--source-context", file("context.json"))...)
	m.url = strings.Replace(m.url, "//", "//app:wr0ng@", 1)
	if out := m.fails("Authorization Violation", tls...); strings.Contains(out, "wr0ng") {
		m.Errorf("the password is shown: %s", out)
	}
}

func testSourceInOperatorMode(m *migration) {
	hub := hubtest.Start(m.T, hubtest.Options{Servers: 1, Operator: true})
	m.url = hub.URL(hubtest.App)
	m.from = dial(m.T, m.url, hub.Login(hubtest.App), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1))
	m.source = must.In(m).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket}))
	m.put("a", "1")

	m.fails("Authorization Violation")
	m.fails("the source has no bucket", "--source-creds", hub.Creds(hubtest.Other))
	m.want(importResult{Copied: 1}, "--source-creds", hub.Creds(hubtest.App))
	m.wantEqual()
}
