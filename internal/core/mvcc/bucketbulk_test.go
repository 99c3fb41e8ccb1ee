package mvcc

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// randomBucket has a bucket a with histories, markers, timers and a few adopted keys.
func randomBucket(t *testing.T, seed uint64) *bucketMachine {
	return randomBucketAt(t, seed, roster.Version)
}

func randomBucketAt(t *testing.T, seed uint64, version uint32) *bucketMachine {
	l := smallSteps()
	l.large.partChanges, l.spillBytes = 5, 200
	r, b := rand.New(rand.NewPCG(seed, 1)), newBucketMachineAt(t, l, version)
	b.run(fmt.Sprintf(`bucket_set {name: "a" settings {history: %d allow_ttl: true max_bytes: 100000}}`, 1+seed%3), `retain {prefix: "/a/01" versions: 2}`)
	for range seed % 3 {
		adopted := fmt.Sprintf(`put {key: "/a/%03dx"}`, r.IntN(150))
		b.run(adopted, adopted)
	}
	for range 200 {
		fields := []string{`value: "v"`, `value: "w"`, "ttl_millis: 60000", "", "", "operation: DELETE"}
		b.run(fmt.Sprintf(`bucket_write {key: "/a/%03d" %s}`, r.IntN(150), fields[r.IntN(len(fields))]))
	}
	return b
}

// Bulk steps have the result of ordinary ones, in fewer steps, and a restore can stop after any of them.
func TestBulkSteps(t *testing.T) {
	requests := []string{`bucket_delete {`, `bucket_purge {`, `bucket_purge {filter: "/a/*"`, `bucket_purge {before: 190`}
	for seed := range uint64(12) {
		request := requests[seed%4]
		var results [2][]string
		var steps [2]int
		for i, bulk := range []bool{false, true} {
			b := randomBucket(t, seed)
			base, sum := b.backup(), &kvpb.BucketPurgeResponse{}
			for ; steps[i] == 0 || len(sum.Next) > 0; steps[i]++ {
				text := fmt.Sprintf(`%s bucket: "a" from: %q bulk: %t}`, request, sum.Next, bulk)
				msg, events := b.must(bucketCommand(t, text))
				resp := msg.(*kvpb.BucketPurgeResponse)
				if resp.Revision != b.m.Published().Revision {
					t.Fatalf("%s: %v at revision %d", text, resp, b.m.Published().Revision)
				}
				sum.Next, sum.Purged, sum.Adopted = resp.Next, sum.Purged+resp.Purged, sum.Adopted+resp.Adopted
				for _, e := range events {
					results[i] = append(results[i], fmt.Sprint(string(e.Kv.Key), e.Purged))
				}
				if bulk && steps[i] < 6 {
					b.checkRestore(base, text)
				}
				if seed >= 8 {
					b.run(`sweep {}`)
				}
			}
			b.apply(bucketCommand(t, `bucket_set {name: "a"}`))
			b.sweep()
			b.checkRestore(base, request)
			b.compactAndRestart()
			results[i] = append(results[i], fmt.Sprint(sum.Purged, sum.Adopted), b.describeBucket())
		}
		if !slices.Equal(results[0], results[1]) || seed%4 < 2 && steps[1] > steps[0]/3 {
			t.Errorf("seed %d, %s: %v steps\nordinary: %v\nbulk:     %v", seed, request, steps, results[0], results[1])
		}
	}
}

// Logs have bulk steps, so what they write must not change.
func TestBulkStepsAreStable(t *testing.T) {
	sum := sha256.New()
	for seed := range uint64(12) {
		b, next := randomBucketAt(t, seed, 8), []byte(nil)
		request := []string{`bucket_delete`, `bucket_purge`}[seed%2]
		for step := 0; step == 0 || len(next) > 0; step++ {
			msg, _ := b.must(bucketCommand(t, fmt.Sprintf(`%s {bucket: "a" from: %q bulk: %t}`, request, next, step%4 != 3)))
			next = msg.(*kvpb.BucketPurgeResponse).Next
			if seed >= 6 && step < 5 {
				b.run(`sweep {}`, fmt.Sprintf(`put {key: "/a/%03d"}`, 140+step))
			}
		}
		p := b.m.Published()
		view, err := b.m.st.Read(p.TS)
		must(t, err)
		must(t, view.Versions(func(m store.Mutation) error {
			_, err := fmt.Fprintf(sum, "%v %v %v %v\n", m.Key, m.Value, m.TS, m.Delete)
			return err
		}))
		view.Close()
	}
	if got := fmt.Sprintf("%.16x", sum.Sum(nil)); got != "1972f69376e9ab086f636484f56b1a14" {
		t.Errorf("the rows have the hash %s", got)
	}
}

func (b *bucketMachine) describeBucket() string {
	p := b.m.Published()
	info, err := p.BucketInfo(auth.System, &kvpb.BucketInfoRequest{Name: "a"})
	if err != nil {
		b.t.Fatal(err)
	}
	page, err := p.BucketEntries(&kvpb.BucketEntriesRequest{Bucket: "a"})
	if err != nil {
		b.t.Fatal(err)
	}
	state := proto.CloneOf(info.Bucket.State)
	state.LastRevision = 0 // it depends on the number of steps
	return fmt.Sprint(state, page.Entries)
}

func TestBucketFieldsNeedVersion8(t *testing.T) {
	b := newBucketMachineAt(t, defaultLimits, 7)
	b.run(`bucket_set {name: "a"}`)
	for _, text := range []string{
		`bucket_purge {bucket: "a" bulk: true}`, `bucket_purge {bucket: "a" background: true}`, `bucket_delete {bucket: "a" bulk: true}`,
		`bucket_write {key: "/a/k" duplicate_id: "x"}`,
	} {
		if res := b.apply(bucketCommand(t, text)).Results[0][0]; res.Err == nil || res.Err.Kind != api.KindUnavailable {
			t.Errorf("%s: %+v", text, res)
		}
	}
}
