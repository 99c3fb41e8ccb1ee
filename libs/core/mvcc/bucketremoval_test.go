package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// removals are the first steps of all kinds of removals of the key /a/k/last in removedBucket.
var removals = []string{
	`bucket_delete {bucket: "a"}`, `bucket_delete {bucket: "a" bulk: true}`,
	`bucket_purge {bucket: "a" background: true}`, `bucket_purge {bucket: "a" background: true bulk: true}`,
	`bucket_purge {bucket: "a" background: true filter: "/a/k/*"}`, `bucket_purge {bucket: "a" background: true bulk: true before: 1000}`,
}

func removedBucket(t *testing.T, version uint32) *bucketMachine {
	b := newBucketMachineAt(t, smallSteps(), version)
	b.run(`bucket_set {name: "a" settings {history: 2}}`, `put {key: "/a/k/adopted"}`, `lease_grant {id: 1 ttl_millis: 9000}`)
	for i := range 60 {
		b.run(fmt.Sprintf(`bucket_write {key: "/a/k/%02d"}`, i))
	}
	b.run(`bucket_write {key: "/a/k/last"}`, `put {key: "/a/k/59" lease: 1}`)
	return b
}

func (b *bucketMachine) finishRemovals() {
	b.finishDeletions()
	for b.purgeStep(false) {
	}
}

// From the first step on, no request finds or changes a key that is about to go, also after a restart or a restore.
func TestRemovalIsOneChange(t *testing.T) {
	refused := []string{
		`put {key: "/a/k/last"} msg_id: "again"`, `put {key: "/a/k/last"} if_revision: 0`, `delete_range {key: "/" range_end: "0"}`,
		`txn {compare {key: "/a/k/last" target: CREATE} success {put {key: "/b"}}}`, `txn {success {put {key: "/b"}} failure {range {key: "/a/" range_end: "/a0"}}}`,
	}
	check := func(b *bucketMachine, first string) {
		for _, text := range refused {
			if res := b.apply(bucketCommand(t, text)).Results[0][0]; kindOf(res) != api.KindUnavailable {
				t.Fatalf("after %s, %s: %+v", first, text, res)
			}
		}
		p := b.m.Published()
		for text, waits := range map[string]bool{
			`key: "/a/k/last"`: true, `key: "/" range_end: "0" count_only: true`: true, `key: "/a/k/adopted"`: false, `key: "/a/k/new"`: false,
			`key: "/a0" range_end: "\x00"`: false, `key: "/a/k/last" revision: 1`: false, `key: "/" range_end: "0" count_only: true keys_only: true`: false,
		} {
			if err := p.CheckRemovals(parse(t, text, &kvpb.RangeRequest{})); (err != nil) != waits {
				t.Fatalf("after %s, the range %s: %v", first, text, err)
			}
		}
		got, err := p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: "a", Key: []byte("/a/k/last")})
		page, _ := p.BucketEntries(&kvpb.BucketEntriesRequest{Bucket: "a"})
		create := b.apply(bucketCommand(t, `bucket_write {key: "/a/k/last" expected_revision: 1000}`)).Results[0][0]
		if got.Entry != nil || len(page.Entries) > 1 || create.Err.ModRevision != 0 {
			t.Fatalf("after %s, the bucket has %v (%v), lists %v, and compares %+v", first, got, err, page, create.Err)
		}
		b.run(`put {key: "/a/k/new"}`, `put {key: "/a/k/adopted"}`, `put {key: "/a0"}`, `lease_revoke {id: 1}`)
		base := b.backup()
		b.finishRemovals()
		b.checkRestore(base, first)
		b.wantKeys("/a/k/adopted", "/a/k/new", "/a0")
		b.run(refused[0])
		b.wantKeys("/a/k/adopted", "/a/k/last", "/a/k/new", "/a0")
	}
	for _, first := range removals {
		b := removedBucket(t, roster.Version)
		base := b.backup()
		b.run(first)
		b.checkRestore(base, first)
		for _, pages := range [][]*kvpb.BackupPage{b.recorded(base), {b.backup()}} {
			check(&bucketMachine{t: t, m: load(t, b.limits, pages, 10), limits: b.limits, now: b.now}, first)
		}
		b.compactAndRestart()
		check(b, first)
	}
}

// A bucket's own puts do not wait for a purge, and stay. A second purge waits, unless it is of all entries.
func TestWritesDuringAPurge(t *testing.T) {
	for _, first := range removals[2:] {
		b := removedBucket(t, roster.Version)
		b.run(first, `bucket_write {key: "/a/k/last"}`, `put {key: "/a/k/last"}`, `bucket_purge {bucket: "a" background: true filter: "/a/k/58"}`)
		if res := b.apply(bucketCommand(t, removals[4])).Results[0][0]; kindOf(res) != api.KindUnavailable {
			t.Errorf("after %s, a second purge: %+v", first, res)
		}
		b.finishRemovals()
		b.wantKeys("/a/k/adopted", "/a/k/last")

		b = removedBucket(t, roster.Version)
		base := b.backup()
		b.run(first, `bucket_write {key: "/a/other"}`, removals[3], `bucket_write {key: "/a/k/last"}`)
		b.checkRestore(base, first)
		b.finishRemovals()
		b.wantKeys("/a/k/adopted", "/a/k/last")
	}
}

// Entries of cluster version 8 keep their meaning, and a deletion that has begun then is guarded from version 9 on.
func TestRemovalAcrossAnUpgrade(t *testing.T) {
	b := removedBucket(t, roster.Version8)
	b.run(removals[4])
	if step := b.m.Published().PurgeStep(); step != nil {
		t.Errorf("version 8 has stored %v", step)
	}
	b.run(removals[1], `put {key: "/a/k/last"}`)
	b.raiseTo(roster.Version)
	if res := b.apply(bucketCommand(t, `put {key: "/a/k/last"}`)).Results[0][0]; kindOf(res) != api.KindUnavailable {
		t.Errorf("a put: %+v", res)
	}
	b.finishRemovals()
	b.wantKeys("/a/k/adopted")
}
