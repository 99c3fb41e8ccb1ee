package sim

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/roster"
)

const (
	bucketName      = "b"
	bucketDir       = "/b/"
	bucketStepKeys  = 1
	duplicateWindow = 500 * ms
)

// bucketClients write a bucket with a few duplicate ids, purge it, and delete and create it. The fields describe the
// bucket as of the last committed entry.
type bucketClients struct {
	w       *world
	id      uint64
	keys    map[string]int64       // the mod revisions of the live keys
	written map[string]bucketWrite // the last that was stored, by duplicate id
	nextID  uint64
}

type bucketWrite struct {
	revision, time int64
	floor          uint64 // its duplicate id is remembered while the window covers this floor
}

func (o *Options) bucketLoad() int64 { return min(o.lateLoad(), 1) * o.Buckets }

func (w *world) startBucket(load int64) {
	w.bucket = &bucketClients{w: w, keys: map[string]int64{}, written: map[string]bucketWrite{}}
	for range load {
		w.bucket.act()
	}
}

func (b *bucketClients) act() {
	w := b.w
	if w.ending {
		return
	}
	w.after(w.between(10, 80), b.act)
	if w.roster().GetVersion() < roster.Version8 {
		return
	}
	c, p := &command.Command{}, w.judge.ref.machine.Published()
	switch step := p.DeletionStep(); {
	case step != nil && w.chance(70):
		step.Bulk = w.chance(50)
		c.Op = &command.Command_BucketDelete{BucketDelete: step}
	case p.Bucket(bucketName) == nil:
		config := fmt.Appendf(nil, `{"name":"KV_%s","duplicate_window":%d}`, bucketName, duplicateWindow)
		c.Op = &command.Command_BucketSet{BucketSet: &kvpb.BucketSetRequest{Name: bucketName, Settings: &kvpb.BucketSettings{History: 1 + w.rng.Int64N(3), Config: config}}}
	case p.SweepDue(0) && w.chance(20):
		c.Op = &command.Command_Sweep{Sweep: &command.Sweep{}}
	case w.chance(2):
		c.Op = &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: bucketName, Bulk: w.chance(80)}}
	case w.chance(2):
		b.purge(nil, 0)
		return
	default:
		key, id := fmt.Append(nil, bucketDir, w.rng.IntN(40)), fmt.Append(nil, w.rng.IntN(20))
		c.Op = &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: key, Value: id, DuplicateId: id}}
	}
	b.send(c, unheard())
}

func (b *bucketClients) send(c *command.Command, r *request) {
	if n := b.w.leader(); n != nil && !b.w.ending {
		n.arrive(func() { n.propose(c, "", false, r) })
	}
}

// purge makes the steps of a purge as the KeyValue API does, until one fails.
func (b *bucketClients) purge(from []byte, before int64) {
	ask := &kvpb.BucketPurgeRequest{Bucket: bucketName, From: from, Before: before, Bulk: b.w.chance(80)}
	b.send(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: ask}}, &request{refuse: func() {}, applied: func(res mvcc.Result) {
		if step, _ := res.Response.(*kvpb.BucketPurgeResponse); len(step.GetNext()) > 0 {
			b.w.after(b.w.between(1, 50), func() { b.purge(step.Next, cmp.Or(before, step.Revision+1)) })
		}
	}})
}

// committed judges the commands of an entry.
func (b *bucketClients) committed(e mvcc.Entry, a *mvcc.Applied) {
	p, events := b.w.judge.ref.machine.Published(), a.Events
	for i, c := range e.Commands {
		res, changes := a.Results[0][i], 0
		for ; len(events) > 0 && events[0].Kv.ModRevision <= res.Revision; events = events[1:] {
			if bytes.HasPrefix(events[0].Kv.Key, []byte(bucketDir)) {
				b.follow(c, events[0])
				changes++
			}
		}
		b.w.report.BulkSteps += one(changes > bucketStepKeys)
		switch resp := res.Response.(type) {
		case *kvpb.BucketWriteResponse:
			b.wrote(string(c.GetBucketWrite().DuplicateId), resp.Revision, changes > 0, p)
		case *kvpb.BucketResponse:
			b.created(resp.Bucket.Id)
		case *kvpb.BucketPurgeResponse:
			b.purged(c.GetBucketPurge(), string(resp.Next))
		}
	}
	b.nextID = p.NextID()
}

func (b *bucketClients) follow(c *command.Command, e *kvpb.Event) {
	key := string(e.Kv.Key)
	if before := c.GetBucketPurge().GetBefore(); before > 0 && b.keys[key] >= before {
		b.w.fail("a purge before revision %d deleted %s of revision %d", before, key, b.keys[key])
	}
	delete(b.keys, key)
	if e.Type == kvpb.Event_PUT {
		b.keys[key] = e.Kv.ModRevision
	}
}

func (b *bucketClients) wrote(id string, revision int64, stored bool, p *mvcc.Published) {
	last, known := b.written[id]
	switch recent := known && p.Time-last.time < duplicateWindow; {
	case stored && recent && p.CoversFloor(last.floor):
		b.w.fail("the duplicate id %s was stored at the revisions %d and %d", id, last.revision, revision)
	case stored:
		b.written[id] = bucketWrite{revision, p.Time, b.nextID + 1}
	case !recent || revision != last.revision:
		b.w.fail("a write with the duplicate id %s was acknowledged with revision %d, and not stored", id, revision)
	default:
		b.w.report.Duplicates++
	}
}

func (b *bucketClients) created(id uint64) {
	if id == b.id {
		return
	}
	if len(b.keys) > 0 {
		b.w.fail("a new bucket has the keys %v", b.keys)
	}
	b.id = id
	clear(b.written)
}

// purged checks that a step has left no older key in its range. r is nil for the step of a deletion.
func (b *bucketClients) purged(r *kvpb.BucketPurgeRequest, next string) {
	left := 0
	for key, revision := range b.keys {
		left += one(r != nil && key >= string(r.From) && (next == "" || key < next) && (r.Before == 0 || revision < r.Before))
	}
	if left > 0 {
		b.w.fail("the purge %v left %d keys before %q", r, left, next)
	}
}
