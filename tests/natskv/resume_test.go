package natskv

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A client that retries a refused resume must not be accepted once this store has reached the
// revision: it would miss the earlier writes.
func TestResumeFromAnotherStoreStaysRefused(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1})
	config := jetstream.KeyValueConfig{Bucket: "b"}
	kv := bucketOf(t, connect(t, c.URLs[0]), config)
	last := put(t, kv, "a", "1")
	resume := jetstream.ResumeFromRevision(last + 3)
	wantRefused := func() {
		t.Helper()
		if _, err := kv.WatchAll(waittest.Context(t), resume); errorCode(err) != 10012 {
			t.Fatalf("the resumed watch: %v", err)
		}
	}
	wantRefused()
	put(t, kv, "b", "2")
	put(t, kv, "c", "3")
	wantRefused()
	wantRefused()
	expect(t, watch(t, kv, ">", jetstream.ResumeFromRevision(last+1)), "b=2", "c=3", "current")
	expect(t, watch(t, kv, ">"), "a=1", "b=2", "c=3", "current")
}

// A watch of one key that resumes after a transaction gets only what it may have missed.
func TestResumeOfOneKeyAfterATransaction(t *testing.T) {
	t.Parallel()
	c := start(t, harness.Options{Nodes: 1})
	kv := bucketOf(t, connect(t, c.URLs[0]), jetstream.KeyValueConfig{Bucket: "b"})
	native := c.Client()
	resumeAfter := func(ops ...client.Op) jetstream.KeyWatcher {
		t.Helper()
		done := must.In(t).Get(native.Txn().Then(ops...).Commit(waittest.Context(t)))
		return watch(t, kv, "z", jetstream.ResumeFromRevision(uint64(done.Revision)+1))
	}
	expect(t, resumeAfter(client.Put("/b/a", []byte("1")), client.Put("/b/z", []byte("1"))), "current")
	// The client may have seen only the delete, which the history limit of 1 has removed.
	expect(t, resumeAfter(client.DeleteRange(client.Interval("/b/z", "")), client.Put("/b/z", []byte("2"))), "z=2", "current")
}
