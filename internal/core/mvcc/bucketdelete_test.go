package mvcc

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// largeBucket has a bucket a whose deletion takes several steps. Its key /a/3x is adopted.
func largeBucket(t *testing.T, version uint32) *bucketMachine {
	l := defaultLimits
	l.purgeKeys = 2
	b := newBucketMachineAt(t, l, version)
	b.run(`bucket_set {name: "a"}`, `put {key: "/a/3x"}`)
	for i := 1; i < 9; i++ {
		b.run(fmt.Sprintf(`bucket_write {key: "/a/%d"}`, i))
	}
	return b
}

func (b *bucketMachine) run(commands ...string) {
	b.t.Helper()
	for _, text := range commands {
		b.must(bucketCommand(b.t, text))
	}
}

func (b *bucketMachine) deleteStep(from []byte) (next []byte) {
	b.t.Helper()
	resp, _ := b.must(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: "a", From: from}}})
	return resp.(*kvpb.BucketPurgeResponse).Next
}

// finishDeletions does what the leader does in the background.
func (b *bucketMachine) finishDeletions() {
	for step := b.m.Published().DeletionStep(); step != nil; step = b.m.Published().DeletionStep() {
		b.must(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: step}})
	}
}

func (b *bucketMachine) wantKeys(want ...string) {
	b.t.Helper()
	all, err := b.m.Published().Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	var got []string
	for _, kv := range all.GetKvs() {
		got = append(got, string(kv.Key))
	}
	if err != nil || !slices.Equal(got, want) {
		b.t.Fatalf("keys %q, %v; want %q", got, err, want)
	}
}

func TestBucketIsGoneAfterTheFirstStep(t *testing.T) {
	b := largeBucket(t, roster.Version)
	next := b.deleteStep(nil)
	create := `bucket_set {name: "a"} msg_id: "create"`
	for text, want := range map[string]api.Kind{
		`bucket_write {key: "/a/0"}`: api.KindNotFound, `bucket_purge {bucket: "a"}`: api.KindNotFound,
		`bucket_set {name: "a" update: true}`: api.KindNotFound, create: api.KindUnavailable,
	} {
		if got := kindOf(b.apply(bucketCommand(t, text)).Results[0][0]); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	p := b.m.Published()
	_, err := p.BucketGet("", &kvpb.BucketGetRequest{Bucket: "a", Key: []byte("/a/8")})
	if list, _ := p.BucketList("", &kvpb.BucketListRequest{}); api.KindOf(err) != api.KindNotFound || list.Total != 0 || p.Bucket("a") != nil {
		t.Errorf("a get: %v; the list: %v", err, list)
	}

	b.compactAndRestart() // the client is gone
	b.finishDeletions()
	b.wantKeys("/a/3x")

	b.run(create, `bucket_write {key: "/a/9"}`)
	next = b.deleteStep(next)
	if next != nil || b.m.Published().Bucket("a") == nil {
		t.Errorf("a late step deleted the new bucket, or goes on at %q", next)
	}
	b.wantKeys("/a/3x", "/a/9")
}

// Whichever steps a backup's base and end fall between, the restored cluster finishes the deletion.
func TestBucketDeletionIsRestored(t *testing.T) {
	b := largeBucket(t, roster.Version)
	bases := []*kvpb.BackupPage{b.backup()}
	restoreAll := func(check func(*bucketMachine)) {
		for _, base := range bases {
			pages := append([]*kvpb.BackupPage{proto.CloneOf(base)}, b.following(base)...)
			restored := &bucketMachine{t: t, m: load(t, b.limits, pages, 10), limits: b.limits, now: b.now}
			restored.raiseTo(roster.Version)
			check(restored)
		}
	}
	for more, next := true, []byte(nil); more; more = next != nil {
		next = b.deleteStep(next)
		bases = append(bases, b.backup())
		restoreAll(func(r *bucketMachine) {
			if r.m.Published().Bucket("a") != nil {
				t.Fatal("the restored cluster has the deleted bucket")
			}
			r.finishDeletions()
			r.wantKeys("/a/3x")
		})
	}
	if len(bases) < 4 {
		t.Fatalf("only %d steps", len(bases)-1)
	}
	b.run(`bucket_set {name: "a"}`, `bucket_write {key: "/a/9"}`)
	restoreAll(func(r *bucketMachine) {
		r.finishDeletions()
		r.wantKeys("/a/3x", "/a/9")
	})
}

// In cluster version 3, a key that is created behind the steps outlives its bucket, and the next one.
func TestKeysThatOutlivedTheirBucket(t *testing.T) {
	for _, remove := range []bool{false, true} {
		b := largeBucket(t, 3)
		next := b.deleteStep(nil)
		b.run(`bucket_write {key: "/a/0"}`)
		for next != nil {
			next = b.deleteStep(next)
		}
		b.run(`bucket_set {name: "a"}`)
		b.purgeAll(&kvpb.BucketPurgeRequest{Bucket: "a"}, false)
		b.wantKeys("/a/0", "/a/3x")

		b.raiseTo(4)
		b.purgeAll(&kvpb.BucketPurgeRequest{Bucket: "a"}, remove)
		b.wantKeys("/a/3x")
	}
}

func TestBucketDeletionAcrossAnUpgrade(t *testing.T) {
	b := largeBucket(t, 3)
	next := b.deleteStep(nil)
	b.run(`bucket_write {key: "/a/0"}`)
	b.raiseTo(4)
	for next != nil {
		next = b.deleteStep(next)
	}
	b.wantKeys("/a/3x")
}
