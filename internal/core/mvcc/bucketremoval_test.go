package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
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
			`key: "/a/k/adopted" range_end: "/a/k/b"`: false, `key: "/a/k/adopted" range_end: "/a/k/m"`: true,
			`key: "/a0" range_end: "\x00"`: false, `key: "/a/k/last" revision: 1`: false, `key: "/" range_end: "0" count_only: true keys_only: true`: false,
			`key: "/" range_end: "0" folders: true`: true,
		} {
			if err := p.CheckRemovals(parse(t, text, &kvpb.RangeRequest{})); (err != nil) != waits {
				t.Fatalf("after %s, the range %s: %v", first, text, err)
			}
		}
		if err := p.CheckRemovals(&kvpb.LeaseInfoRequest{Key: []byte("/a/k/last")}); err == nil || !strings.Contains(err.Error(), "disk space") {
			t.Fatalf("after %s, the time to live: %v", first, err)
		}
		b.run(`txn {compare {key: "/a/k/adopted" range_end: "/a/k/b" target: CREATE} success {put {key: "/a0"}}}`)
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

// A bucket's own puts do not wait for a purge, and stay. A second purge waits, unless it takes one step or is of all entries.
func TestWritesDuringAPurge(t *testing.T) {
	for _, first := range removals[2:] {
		b := removedBucket(t, roster.Version)
		b.run(first, `bucket_write {key: "/a/k/last"}`, `put {key: "/a/k/last"}`, `bucket_purge {bucket: "a" background: true filter: "/a/k/58"}`)
		b.run(`bucket_write {key: "/a/small/1"}`, `bucket_purge {bucket: "a" background: true filter: "/a/small/>"}`)
		for range 3 { // few keys, but more rows than a step removes
			b.run(`bucket_write {key: "/a/rows/1" operation: DELETE}`, `bucket_write {key: "/a/rows/2" operation: DELETE}`, `bucket_write {key: "/a/rows/3" operation: DELETE}`)
		}
		if res := b.apply(bucketCommand(t, `bucket_purge {bucket: "a" background: true filter: "/a/rows/>"}`)).Results[0][0]; kindOf(res) != api.KindUnavailable {
			t.Errorf("after %s, a purge of many markers: %+v", first, res)
		}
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
	b := removedBucket(t, 8)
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

// In the middle of a purge, the bucket's own requests get the answers that they get after it.
func TestBucketRequestsDuringAPurge(t *testing.T) {
	b := removedBucket(t, roster.Version)
	b.run(`bucket_write {key: "/a/k/57" operation: DELETE}`, `put {key: "/a/k/adopted"}`, `bucket_write {key: "/a/other"}`, removals[4])
	b.run(`bucket_write {key: "/a/k/58" expected_revision: 0}`, `bucket_write {key: "/a/k/56"}`)
	revision := b.m.Published().Revision
	answers := func(revision int64) (all string) {
		p := b.m.Published()
		for _, text := range []string{``, `limit: 1`, `last_only: true`, `limit: 1 last_only: true`, `limit: 1 filters: "/a/k/>"`, `filters: "/a/k/57"`, `limit: 1 after {revision: 9}`} {
			ask := parse(t, `bucket: "a" count: true `+text, &kvpb.BucketEntriesRequest{})
			ask.Revision = revision
			page, err := p.BucketEntries(ask)
			must(t, err)
			all += fmt.Sprintln(text, page.Count, page.More, page.Entries)
		}
		for _, key := range []string{"/a/k/adopted", "/a/k/57", "/a/k/58", "/a/k/last"} {
			got, err := p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: "a", Key: []byte(key)})
			must(t, err)
			all += fmt.Sprintln(key, got.Entry)
		}
		return all
	}
	during, base := answers(0), b.backup()
	empty := b.m.Published().PurgeStep()
	b.run(fmt.Sprintf(`bucket_purge {bucket: "a" filter: "/a/k/*" before: %d from: %[2]q to: %[2]q}`, empty.Before, empty.From))
	if p := b.m.Published(); p.Revision != revision || string(p.PurgeStep().GetFrom()) != string(empty.From) {
		t.Errorf("after an empty step, the next is %v", p.PurgeStep())
	}
	b.finishRemovals()
	b.checkRestore(base, "the purge")
	if after, earlier := answers(0), answers(revision); during != after || earlier != after {
		t.Errorf("during the purge:\n%s\nafter it:\n%s\nat the earlier revision:\n%s", during, after, earlier)
	}
}

// The search for a key that is about to go is bounded in a command, but not in a read.
func TestLongRangeDuringARemoval(t *testing.T) {
	b := removedBucket(t, roster.Version)
	for i := range 1025 {
		b.run(fmt.Sprintf(`put {key: "/a/native/%04d"}`, i))
	}
	b.run(removals[0])
	for end, waits := range map[string]bool{"/a/native/1024": false, "/a/native0": true} {
		if err := b.m.Published().CheckRemovals(&kvpb.RangeRequest{Key: []byte("/a/native/"), RangeEnd: []byte(end)}); err != nil {
			t.Errorf("a read up to %s: %v", end, err)
		}
		txn := fmt.Sprintf(`txn {compare {key: "/a/native/" range_end: %q target: CREATE} success {put {key: "/b"}} failure {put {key: "/b"}}}`, end)
		if res := b.apply(bucketCommand(t, txn)).Results[0][0]; (res.Err != nil) != waits {
			t.Errorf("a comparison up to %s: %v", end, res.Err)
		}
	}
}
