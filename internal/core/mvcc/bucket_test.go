package mvcc

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// bucketMachine is a machine with a clock and the log that it has applied.
type bucketMachine struct {
	t      *testing.T
	m      *Machine
	limits limits
	now    int64
	log    []Entry
}

func newBucketMachine(t *testing.T, l limits) *bucketMachine {
	return newBucketMachineAt(t, l, roster.Version)
}

func newBucketMachineAt(t *testing.T, l limits, version uint32) *bucketMachine {
	m, err := open(memstore.New(nil).State(), 0, l)
	if err != nil {
		t.Fatal(err)
	}
	b := &bucketMachine{t: t, m: m, limits: l, now: 1e18}
	founders := &command.Roster{Version: 1, Members: []*command.Member{{Id: 1, Name: "a"}}, Voters: []uint64{1}}
	b.must(&command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Found{Found: founders}}}})
	b.raiseTo(version)
	return b
}

func (b *bucketMachine) raiseTo(version uint32) {
	for r := b.m.Published().Roster; r.Version < version; r = b.m.Published().Roster {
		raise, err := roster.NextVersion(r, r)
		if err != nil {
			b.t.Fatal(err)
		}
		b.must(&command.Command{Op: &command.Command_Change{Change: raise}})
	}
}

// apply applies one entry.
func (b *bucketMachine) apply(commands ...*command.Command) *Applied {
	b.t.Helper()
	e := Entry{Index: b.m.Published().Index + 1, Term: 1, Time: b.now, Commands: commands}
	b.log = append(b.log, e)
	applied, err := b.m.Apply([]Entry{e})
	if err != nil {
		b.t.Fatal(err)
	}
	return applied
}

// must applies a command that has to succeed.
func (b *bucketMachine) must(c *command.Command) (proto.Message, []*kvpb.Event) {
	b.t.Helper()
	applied := b.apply(c)
	if err := applied.Results[0][0].Err; err != nil {
		b.t.Fatalf("%v: %v", c, err)
	}
	return applied.Results[0][0].Response, applied.Events
}

// sweep does what the leader does in the background.
func (b *bucketMachine) sweep() {
	for b.m.Published().SweepDue(b.now) {
		b.must(&command.Command{Op: &command.Command_Sweep{Sweep: &command.Sweep{}}})
	}
}

func (b *bucketMachine) compactAndRestart() {
	b.apply(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: b.m.Published().Revision}}})
	p := b.m.Published()
	b.m.st.Discard(p.DiscardTS)
	var err error
	if b.m, err = open(b.m.st, p.Index, b.limits); err != nil {
		b.t.Fatal(err)
	}
}

// purgeAll does all steps of a purge or, with remove, of the bucket's deletion. It returns the
// sum of their responses and the deleted keys.
func (b *bucketMachine) purgeAll(ask *kvpb.BucketPurgeRequest, remove bool) (sum *kvpb.BucketPurgeResponse, deleted []string) {
	b.t.Helper()
	for sum = new(kvpb.BucketPurgeResponse); ; {
		step := proto.CloneOf(ask)
		step.From = sum.Next
		c := &command.Command{Op: &command.Command_BucketPurge{BucketPurge: step}}
		if remove {
			c.Op = &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: ask.Bucket, From: sum.Next}}
		}
		msg, events := b.must(c)
		for _, e := range events {
			deleted = append(deleted, string(e.Kv.Key))
			if !e.Purged {
				b.t.Errorf("%v is not marked as purged", e)
			}
		}
		resp := msg.(*kvpb.BucketPurgeResponse)
		sum.Revision, sum.Purged, sum.Adopted, sum.Next = resp.Revision, sum.Purged+resp.Purged, sum.Adopted+resp.Adopted, resp.Next
		if len(sum.Next) == 0 {
			return sum, deleted
		}
	}
}

func bucketCommand(t *testing.T, text string) *command.Command {
	return parse(t, text, &command.Command{})
}

func TestBucketsNeedVersion3(t *testing.T) {
	m, err := Open(memstore.New(nil).State(), 0)
	if err != nil {
		t.Fatal(err)
	}
	b := &bucketMachine{t: t, m: m}
	if res := b.apply(bucketCommand(t, `bucket_set {name: "a"}`)).Results[0][0]; kindOf(res) != api.KindUnavailable || m.Published().Bucket("a") != nil {
		t.Errorf("%+v", res)
	}
}

func TestBucketCommandsTakeEffectOnce(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	commands := []string{
		`bucket_set {name: "a" settings {config: "` + strings.Repeat("x", api.MaxBucketConfigBytes) + `"}}`,
		`bucket_write {key: "/a/k" expected_revision: 0}`, `bucket_purge {bucket: "a"}`, `bucket_write {key: "/a/k" operation: DELETE}`, `bucket_delete {bucket: "a"}`,
	}
	var first []proto.Message
	for round := range 2 {
		for i, text := range commands {
			resp, events := b.must(bucketCommand(t, fmt.Sprintf(`%s msg_id: "%d"`, text, i)))
			first = append(first, resp)
			if round > 0 && (len(events) > 0 || !proto.Equal(resp, first[i])) {
				t.Errorf("%.40s again: %.100v with events %v", text, resp, events)
			}
		}
		b.compactAndRestart()
	}
	if b.m.Published().Bucket("a") != nil {
		t.Error("the repeated command created the bucket again")
	}
}

// Further pages do not show entries that were purged, without a revision, before the first one.
func TestBucketPagesAreNotStale(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	for _, text := range []string{
		`bucket_set {name: "a"}`, `bucket_write {key: "/a/kept"}`, `bucket_write {key: "/a/gone" operation: DELETE}`,
		`bucket_purge {bucket: "a" filter: "/a/gone"}`, `put {key: "/other"}`,
	} {
		b.must(bucketCommand(t, text))
	}
	ask := &kvpb.BucketEntriesRequest{Bucket: "a", Revision: 3}
	if page, err := b.m.Published().BucketEntries(ask); err != nil || len(page.Entries) != 1 {
		t.Errorf("%v, %v", page, err)
	}
	b.compactAndRestart()
	if _, err := b.m.Published().BucketEntries(ask); api.KindOf(err) != api.KindCompacted {
		t.Errorf("after a compaction: %v", err)
	}
}

// Keys of one revision that are restored from a backup without subs have the same position, so they must share a page.
func TestBucketPagesOfRestoredTransaction(t *testing.T) {
	b := newBucketMachine(t, defaultLimits)
	for _, text := range []string{`bucket_set {name: "a"}`, `txn {success {put {key: "/a/1"}} success {put {key: "/a/2"}}}`, `put {key: "/a/3"}`} {
		b.must(bucketCommand(t, text))
	}
	base := b.backup()
	base.Subs = nil
	p := load(t, defaultLimits, []*kvpb.BackupPage{base}, 1).Published()
	if page, err := p.BucketEntries(&kvpb.BucketEntriesRequest{Bucket: "a", MaxBytes: 1}); err != nil || len(page.Entries) != 2 || !page.More {
		t.Errorf("%v, %v", page, err)
	}
}

// A step of a bucket's deletion removes the older entries of the keys that it deletes.
func TestBucketDeletionStepsAreBounded(t *testing.T) {
	const keys, history = 50, 10
	l := defaultLimits
	l.purgeKeys = 20
	b := newBucketMachine(t, l)
	b.must(bucketCommand(t, fmt.Sprintf(`bucket_set {name: "a" settings {history: %d}}`, history)))
	for n := range keys * history {
		b.must(bucketCommand(t, fmt.Sprintf(`bucket_write {key: "/a/%02d"}`, n%keys)))
	}
	deleted := 0
	for ask := (&kvpb.BucketDeleteRequest{Bucket: "a"}); b.m.Published().Bucket("a") != nil || ask.From != nil; {
		resp, events := b.must(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: proto.CloneOf(ask)}})
		ask.From, deleted = resp.(*kvpb.BucketPurgeResponse).Next, deleted+len(events)
		if last := ask.From == nil; !last && len(events)*history > l.purgeKeys {
			t.Fatalf("a step removed %d entries", len(events)*history)
		} else if last && len(events) < l.purgeKeys-1 {
			t.Errorf("the last step, which leaves entries to sweeps, deleted only %d keys", len(events))
		}
	}
	if deleted != keys {
		t.Errorf("%d keys were deleted, want %d", deleted, keys)
	}
}
