package kvtools

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/backups/etcddb"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A migration keeps each property, refuses it before it writes, or warns with a count and an example.
// Each row has a bucket of its own, which is B in the expected output. No output means that it is kept.
func TestPropertiesOfMigrations(t *testing.T) {
	type config = jetstream.StreamConfig
	type settings = kvpb.BucketSettings
	const key, refused = `: 1, such as "/B/k"`, "nothing was changed. Entries that cannot be imported: 1, such as "
	m := startMigration(t, server.Options{MaxPayload: 2 << 20})
	lease := client.WithLease(must.In(t).Get(m.native.GrantLease(m.ctx, time.Hour+time.Millisecond)).ID)
	etcdKey := func(version, lease int64, valueBytes int) *kvpb.KeyValue {
		return &kvpb.KeyValue{Key: []byte("/k"), Value: make([]byte, valueBytes), CreateRevision: 2, ModRevision: 1 + version, Version: version, Lease: lease}
	}
	for i, c := range []struct {
		property string
		migrate  func(*migration) string
		want     []string
	}{
		{"import: value, history and plain settings", importOf(config{
			Description: "d", Metadata: map[string]string{"a": "b"}, MaxMsgSize: 500, MaxBytes: 1 << 20, Discard: jetstream.DiscardNew,
			Compression: jetstream.S2Compression, Duplicates: time.Minute, AllowDirect: true, AllowRollup: true, DenyDelete: true,
		}, "k", 1), nil},
		{"import: TTL with a marker TTL", importOf(config{MaxAge: time.Hour, SubjectDeleteMarkerTTL: time.Hour, AllowMsgTTL: true, AllowRollup: true}, "k", 1, "Nats-TTL", "50m"), nil},
		{"import: TTL", importOf(config{MaxAge: time.Hour}, "k", 1), []string{"TTL started again", `: 2, such as "/B/`}},
		{"import: other settings", importOf(config{
			MaxBytes: 1 << 20, MaxMsgs: 9, MaxConsumers: 9, DenyPurge: true, FirstSeq: 5, AllowAtomicPublish: true,
			ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: time.Hour}, RePublish: &jetstream.RePublish{Source: ">", Destination: "copy.>"},
		}, "k", 1), []string{"omitted: allow_atomic, consumer_limits, deny_purge, first_seq, max_bytes, max_consumers, max_msgs, republish\n"}},
		{"import: existing settings", func(m *migration) string {
			must.In(t).Get(m.to.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket, History: 3, Description: "old"}))
			return importOf(config{}, "k", 1)(m)
		}, []string{"the existing bucket keeps", "description"}},
		{"import: headers", importOf(config{}, "k", 1, "Content-Type", "text"), []string{"headers were omitted" + key}},
		{"import: marker", importOf(config{}, "k", 1, "KV-Operation", "DEL"), []string{"value was omitted" + key, "now expire, with the history of their keys" + key}},
		{"import: marker's reason", importOf(config{}, "k", 0, "Nats-Marker-Reason", "MaxAge"), []string{"reason was omitted" + key}},
		{"import: own TTL", importOf(config{AllowMsgTTL: true}, "k", 1, "Nats-TTL", "1h"), []string{refused + `"/B/k"`}},
		{"import: large value", importOf(config{}, "k", api.MaxRequestBytes), []string{refused + `"/B/k"`}},
		{"import: long key", importOf(config{}, strings.Repeat(":.", 1000)+"k", 1), []string{refused + `"/B/:`}},

		{"export: revision, time and note", exportOf(&settings{}), []string{"new revision and time: 2", "note was omitted" + key}},
		{"export: lease", exportOf(&settings{}, lease), []string{"were skipped" + key}},
		{"export: own TTL", exportOf(&settings{}, client.WithTTL(time.Hour)), []string{`would lack "/B/k"`, "--skip-ephemeral"}},
		{"export: allowed TTL", exportOf(&settings{AllowTtl: true, TtlMillis: 3e6}, client.WithTTL(time.Hour)),
			[]string{"own TTL that were omitted" + key, "TTL started again" + key, "cut to the bucket's" + key}},
		{"export: no TTL", exportOf(&settings{TtlMillis: 3e6}), []string{`"/B/k" has no TTL`, "nats kv edit B --marker-ttl"}},
		{"export: native settings", exportOf(&settings{MarkerMillis: 3e6, Config: []byte("x"), MaxBytes: 1 << 20}), []string{`settings that were omitted: 2, such as "marker_ttl"`}},

		{"export to etcd: all of the above", func(m *migration) string { return m.stderr("export", "etcd", filepath.Join(m.TempDir(), "db")) }, []string{
			"TTL became a lease", "time, author and note were omitted", "rounded up to seconds: 1", "buckets that became plain keys", "retained versions", "quotas that were omitted",
		}},
		{"import of etcd: value, revisions and lease", etcdImportOf(etcdKey(1, 5, 1)), nil},
		{"import of etcd: history", etcdImportOf(etcdKey(1, 0, 1), etcdKey(2, 0, 1)), []string{`deletes that were omitted: 1, such as "/k"`}},
		{"import of etcd: ended lease", etcdImportOf(etcdKey(1, 6, 1)), []string{`now have none: 1, such as "/k"`}},
		{"import of etcd: large value", etcdImportOf(etcdKey(1, 0, 2<<20)), []string{`--max-request-bytes: 1, such as "/k"`}},
	} {
		m.bucket = fmt.Sprint("bucket", i)
		got := strings.ReplaceAll(c.migrate(m), m.bucket, "B")
		if c.want == nil && strings.Contains(got, "kvorum:") {
			t.Errorf("%s: %s", c.property, got)
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: want %q in:\n%s", c.property, want, got)
			}
		}
		if strings.Contains(got, refused) && must.Err(m.to.KeyValue(m.ctx, m.bucket)) == nil {
			t.Errorf("%s: the refused import has created its bucket", c.property)
		}
	}
}

// stderr runs kvorum, and returns its warnings and its error, without the notice of a slow reply.
func (m *migration) stderr(args ...string) string {
	cmd, errs := harness.Command(m.T, "kvorum", append([]string{"--server", m.cluster.URLs[0], "--timeout", "1m"}, args...)...), &strings.Builder{}
	cmd.Stderr = errs
	_ = cmd.Run() // it prints why it fails
	return strings.ReplaceAll(errs.String(), "kvorum: no response yet", "")
}

// importOf imports a bucket with an ordinary entry, and then the one described.
func importOf(c jetstream.StreamConfig, key string, valueBytes int, header ...string) func(*migration) string {
	return func(m *migration) string {
		prefix := "$KV." + m.bucket + "."
		c.Name, c.Subjects, c.MaxMsgsPerSubject = "KV_"+m.bucket, []string{prefix + ">"}, 3
		must.In(m.T).Get(m.from.CreateStream(m.ctx, c))
		must.In(m.T).Get(m.from.Publish(m.ctx, prefix+"first", nil))
		entry := &nats.Msg{Subject: prefix + key, Data: make([]byte, valueBytes)}
		if header != nil {
			entry.Header = nats.Header{header[0]: header[1:]}
		}
		must.In(m.T).Get(m.from.PublishMsg(m.ctx, entry))
		warnings := m.stderr("import", "nats-kv", m.url, m.bucket)
		if warnings == "" {
			m.wantEqual()
		}
		return warnings
	}
}

// exportOf exports a bucket with two entries of one key. The second has a note and the options.
func exportOf(s *kvpb.BucketSettings, opts ...client.WriteOption) func(*migration) string {
	return func(m *migration) string {
		s.History = 3
		must.OK(m.T, m.native.Call(m.ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: m.bucket, Settings: s}, new(kvpb.BucketResponse)))
		m.putNative("k", "1")
		must.In(m.T).Get(m.native.Put(client.WithNote(m.ctx, "why"), "/"+m.bucket+"/k", nil, opts...))
		return m.stderr("export", "nats-kv", m.url, m.bucket)
	}
}

// etcdImportOf imports a snapshot with these versions of keys, and the lease 5.
func etcdImportOf(versions ...*kvpb.KeyValue) func(*migration) string {
	return func(m *migration) string {
		path := filepath.Join(m.TempDir(), "db")
		f := must.In(m.T).Get(etcddb.Create(path))
		defer f.Abandon()
		must.OK(m.T, f.Add(&kvpb.BackupPage{Revision: 9, Kvs: versions, Leases: []*kvpb.BackupLease{{Id: 5, TtlMillis: 60_000}}}))
		must.In(m.T).Get(f.Finish())
		return m.stderr("import", "etcd", path, path+".backup")
	}
}
