package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const keys = 3 * fetchEntries

// filledSource has keys 0 to keys-1, with a history of 1.
func filledSource(t *testing.T) (*server.Server, *ImportSource, jetstream.KeyValue) {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true})
	must.OK(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	s.ReadyForConnections(time.Minute)
	nc, err := nats.Connect("", nats.InProcessServer(s), nats.NoReconnect())
	must.OK(t, err)
	t.Cleanup(nc.Close)
	js, _ := jetstream.New(nc)
	kv, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"})
	for i := 0; i < keys && err == nil; i++ {
		_, err = kv.Put(t.Context(), fmt.Sprint(i), nil)
	}
	must.OK(t, err)
	src, err := OpenImportSource(t.Context(), nc, "", "b", time.Minute)
	must.OK(t, err)
	return s, src, kv
}

// A scan misses no key although its consumer is deleted, and keys are overwritten before it reads them.
func TestScanOfChangingBucket(t *testing.T) {
	_, src, kv := filledSource(t)
	seen := map[string]int{}
	err := src.scan(t.Context(), 0, func(e *importedEntry, _ uint64) error {
		seen[e.subject]++
		if e.revision != 1 {
			return nil
		}
		for i := fetchEntries; i < keys-1; i++ {
			kv.Put(t.Context(), fmt.Sprint(i), []byte("new"))
		}
		stream, _ := src.js.Stream(t.Context(), "KV_b")
		return stream.DeleteConsumer(t.Context(), <-stream.ConsumerNames(t.Context()).Name())
	})
	must.OK(t, err)
	for i := range keys {
		if n := seen[fmt.Sprint("$KV.b.", i)]; n != 1 {
			t.Fatalf("key %d was read %d times", i, n)
		}
	}
	if changed, err := src.changed(t.Context()); !changed || err != nil {
		t.Errorf("changed is %t, %v", changed, err)
	}
}

func TestScanFailsWithoutSource(t *testing.T) {
	s, src, _ := filledSource(t)
	err := src.scan(t.Context(), 0, func(*importedEntry, uint64) error {
		s.Shutdown()
		src.timeout = time.Millisecond
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "reading the source") {
		t.Errorf("the scan ended with %v", err)
	}
}

func TestSilentSourceNamesTheLikelyCause(t *testing.T) {
	_, src, _ := filledSource(t)
	nc := src.js.Conn()
	must.In(t).Get(nc.SubscribeSync("$JS.silent.API.>"))
	_, err := OpenImportSource(t.Context(), nc, "silent", "b", time.Millisecond)
	must.Equal(t, errors.Is(err, errNoJetStream), true)
	_, _, err = Account{Conn: nc, Domain: "silent", Timeout: time.Millisecond}.list(t.Context())
	must.Equal(t, errors.Is(err, errNoJetStream), true)
}

func TestRemainingTTL(t *testing.T) {
	const minute, refused = 60_000, -2
	now := time.Now()
	for _, c := range []struct {
		header             string
		ttl, markers, want int64
	}{
		{"", 0, 0, 0}, {"", 0, 1, 0}, {"", 5 * minute, 0, 0}, {"", 5 * minute, 1, 4 * minute},
		{"3m", 0, 1, 2 * minute}, {"180", 5 * minute, 1, 2 * minute}, {"1h", 5 * minute, 1, 4 * minute}, {"10s", 0, 1, 1000},
		{"never", 5 * minute, 1, -1}, {"never", 0, 0, 0}, {"never", minute, 0, refused}, {"3m", 0, 0, refused}, {"soon", 0, 1, refused},
	} {
		e := &importedEntry{header: nats.Header{jetstream.MsgTTLHeader: {c.header}}, time: now.Add(-time.Minute)}
		got, err := e.ttlMillis(&kvpb.BucketSettings{TtlMillis: c.ttl, ExpiryMarkerMillis: c.markers}, now)
		if err != nil {
			got = refused
		}
		if got != c.want {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
	permanent := &importedEntry{header: nats.Header{jetstream.MsgTTLHeader: {"never"}}, time: now}
	if got, err := permanent.ttlMillis(&kvpb.BucketSettings{AllowTtl: true}, now); got != -1 {
		t.Errorf("never in a bucket that may get a TTL later: got %d, %v", got, err)
	}
}
