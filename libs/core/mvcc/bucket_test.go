package mvcc

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
)

// bucketMachine is a machine of cluster version 3, with a clock and the log that it has applied.
type bucketMachine struct {
	t      *testing.T
	m      *Machine
	limits limits
	now    int64
	log    []Entry
}

func newBucketMachine(t *testing.T, l limits) *bucketMachine {
	m, err := open(memstore.New(nil).State(), 0, l)
	if err != nil {
		t.Fatal(err)
	}
	b := &bucketMachine{t: t, m: m, limits: l, now: 1e18}
	founders := &command.Roster{Version: 1, Members: []*command.Member{{Id: 1, Name: "a"}}, Voters: []uint64{1}}
	b.must(&command.Command{Op: &command.Command_Change{Change: &command.Change{Change: &command.Change_Found{Found: founders}}}})
	for r := m.Published().Roster; r.Version < roster.Version3; r = m.Published().Roster {
		raise, err := roster.NextVersion(r, r)
		if err != nil {
			t.Fatal(err)
		}
		b.must(&command.Command{Op: &command.Command_Change{Change: raise}})
	}
	return b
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
			if deleted = append(deleted, string(e.Kv.Key)); !e.Purged {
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
