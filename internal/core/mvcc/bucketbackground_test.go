package mvcc

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const backgroundPurge = `bucket_purge {bucket: "a" bulk: true background: true}`

// purgeStep does what the leader does in the background, and reports whether there was anything to do.
func (b *bucketMachine) purgeStep(bulk bool) bool {
	step := b.m.Published().PurgeStep()
	if step != nil {
		step.Bulk = bulk
		b.must(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: step}})
	}
	return step != nil
}

// visible describes what the reads of the bucket a return, without revisions and times.
func (b *bucketMachine) visible() string {
	p := b.m.Published()
	var all []string
	add := func(e *kvpb.BucketEntry) {
		all = append(all, fmt.Sprintf("%v %s=%s", e.Event.Type, e.Event.Kv.Key, e.Event.Kv.Value))
	}
	for _, r := range []*kvpb.BucketEntriesRequest{{}, {LastOnly: true}, {Limit: 1}} {
		r.Bucket, r.Count = "a", true
		page, err := p.BucketEntries(r)
		must(b.t, err)
		for _, e := range page.Entries {
			add(e)
		}
		all = append(all, fmt.Sprint("count ", page.Count))
	}
	for i := range 150 {
		got, err := p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: "a", Key: fmt.Appendf(nil, "/a/%03d", i)})
		if must(b.t, err); got.Entry != nil {
			add(got.Entry)
		}
	}
	info, err := p.BucketInfo(auth.System, &kvpb.BucketInfoRequest{Name: "a"})
	must(b.t, err)
	return fmt.Sprint(all, info.Bucket.State.Entries, info.Bucket.State.Keys, info.Bucket.State.Bytes)
}

// From its first step on, a purge in the background looks like a finished one, also after a restart or a restore.
func TestBackgroundPurge(t *testing.T) {
	commands := []string{
		`bucket_write {key: "/a/K" value: "new"}`, `bucket_write {key: "/a/K" value: "created" expected_revision: 0}`,
		`bucket_write {key: "/a/K" operation: DELETE}`, `bucket_write {key: "/a/K" operation: PURGE}`, `put {key: "/a/Ky"}`,
		`bucket_purge {bucket: "a" filter: "/a/K"}`, `bucket_purge {bucket: "a" before: 2}`, `sweep {}`,
		`bucket_set {name: "a" update: true settings {history: 3 max_bytes: 100K}}`,
	}
	for seed := range uint64(12) {
		r, b, finished := rand.New(rand.NewPCG(seed, 2)), randomBucket(t, seed), randomBucket(t, seed)
		compare := func(b *bucketMachine, after string) {
			if got, want := b.visible(), finished.visible(); got != want {
				t.Fatalf("seed %d, after %s:\n got %s\nwant %s", seed, after, got, want)
			}
		}
		base := b.backup()
		for _, purge := range []string{backgroundPurge, `bucket_purge {bucket: "a" bulk: true}`}[:1+seed%2] {
			b.run(purge)
			finished.purgeAll(&kvpb.BucketPurgeRequest{Bucket: "a"}, false)
			if seed%4 == 2 { // adoption ends before the purge
				b.sweep()
			}
			for i := range 20 {
				text := strings.ReplaceAll(commands[r.IntN(len(commands))], "K", fmt.Sprintf("%03d", r.IntN(150)))
				b.apply(bucketCommand(t, text))
				finished.apply(bucketCommand(t, text))
				if i%5 == 4 {
					b.purgeStep(false)
				}
				compare(b, text)
			}
		}
		b.checkRestore(base, "some steps")
		loaded := &bucketMachine{t: t, m: load(t, b.limits, []*kvpb.BackupPage{b.backup()}, 10), limits: b.limits, now: b.now}
		loaded.raiseTo(roster.Version)
		b.compactAndRestart()
		for _, b := range []*bucketMachine{b, loaded} {
			base := b.backup()
			for b.purgeStep(r.IntN(2) == 0) {
				compare(b, "a step")
			}
			b.sweep()
			compare(b, "the last step")
			b.checkRestore(base, "the last step")
		}
	}
}

// The rule counts new keys before its adoption has reached them, so a bulk step must not skip them.
func TestBulkStepAfterBackgroundPurge(t *testing.T) {
	b := randomBucket(t, 0)
	b.run(backgroundPurge)
	for i := range 10 {
		b.run(fmt.Sprintf(`bucket_write {key: "/a/new/%d"}`, i))
	}
	b.run(`bucket_purge {bucket: "a" filter: "/a/new/*" bulk: true}`)
	b.wantEmpty()

	b.run(`bucket_delete {bucket: "a" bulk: true}`)
	if b.purgeStep(true) {
		t.Error("the purge of a deleted bucket continues")
	}
	b.finishDeletions()
	b.sweep()
	b.wantKeys()
}

func TestExpiryOfPurgedKeyLeavesNoMarker(t *testing.T) {
	b := randomBucket(t, 0)
	b.run(`bucket_write {key: "/a/001" ttl_millis: 60000}`)
	base := b.backup()
	b.run(backgroundPurge)
	_, events := b.must(bucketCommand(t, fmt.Sprintf(`expire {keys {key: "/a/001" mod_revision: %d}}`, b.m.Published().Revision)))
	if len(events) != 1 {
		t.Fatalf("events: %v", events)
	}
	b.wantEmpty()
	b.checkRestore(base, "the expiry")
}

func (b *bucketMachine) wantEmpty() {
	b.t.Helper()
	if got := b.visible(); got != "[count 0 count 0 count 0] 0 0 0" {
		b.t.Errorf("the bucket has %s", got)
	}
}
