package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

const (
	bucketName      = "b"
	bucketDir       = "/b/"
	bucketStepKeys  = 1
	duplicateWindow = 500 * ms
)

// bucketClients write a bucket with a few duplicate ids, purge it, and delete and create it. They also read and write its
// keys as the native API and etcd's do. The fields describe the bucket as of the last committed entry.
type bucketClients struct {
	w       *world
	id      uint64
	keys    map[string]int64       // the mod revisions of the live keys that were created through the bucket
	used    map[string]bool        // the keys that were written or found since the last deletion or purge began
	written map[string]bucketWrite // the last that was stored, by duplicate id
	nextID  uint64
}

type bucketWrite struct {
	revision, time int64
	floor          uint64 // its duplicate id is remembered while the window covers this floor
}

func (o *Options) bucketLoad() int64 { return min(o.lateLoad(), 1) * o.Buckets }

func (w *world) startBucket(load int64) {
	w.bucket = &bucketClients{w: w, keys: map[string]int64{}, used: map[string]bool{}, written: map[string]bucketWrite{}}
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
	if !capability.GuardedRemovals.In(w.roster()) {
		return
	}
	c, p := &command.Command{}, w.judge.ref.machine.Published()
	key := fmt.Appendf(nil, "%s%d/%d", bucketDir, w.rng.IntN(2), w.rng.IntN(20))
	b.read(p, key)
	switch step := p.DeletionStep(); {
	case w.chance(20):
		c = b.otherWrite(key)
	case p.PurgeStep() != nil && w.chance(30):
		c.Op = &command.Command_BucketPurge{BucketPurge: p.PurgeStep()}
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
		b.purge(&kvpb.BucketPurgeRequest{Bucket: bucketName, Filter: [][]byte{nil, []byte(bucketDir + "1/>")}[w.rng.IntN(2)], Background: true})
		return
	default:
		id := fmt.Append(nil, w.rng.IntN(20))
		c.Op = &command.Command_BucketWrite{BucketWrite: &kvpb.BucketWriteRequest{Key: key, Value: id, DuplicateId: id}}
	}
	b.send(c, unheard())
}

// read reads a key through one of the APIs.
func (b *bucketClients) read(p *mvcc.Published, key []byte) {
	ask := &kvpb.RangeRequest{Key: key}
	switch b.w.rng.IntN(3) {
	case 0:
		got, err := p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: bucketName, Key: key})
		if err == nil && got.Entry != nil {
			b.used[string(key)] = true
		}
		return
	case 1:
		ask.RangeEnd = keyspace.PrefixEnd(key)
	}
	if p.CheckRemovals(ask) != nil {
		return
	}
	found, err := p.Range(ask)
	if err != nil {
		b.w.fail("a read of %s: %v", key, err)
	}
	for _, kv := range found.GetKvs() {
		b.used[string(kv.Key)] = true
	}
}

// otherWrite returns a native put or delete, or the transaction with which etcd's clients create a key.
func (b *bucketClients) otherWrite(key []byte) *command.Command {
	put := &kvpb.PutRequest{Key: key}
	switch b.w.rng.IntN(3) {
	case 0:
		return &command.Command{Op: &command.Command_Put{Put: put}}
	case 1:
		return &command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: key}}}
	}
	return &command.Command{Op: &command.Command_Txn{Txn: &kvpb.TxnRequest{
		Compare: []*kvpb.Compare{{Key: key, Target: kvpb.Compare_CREATE}},
		Success: []*kvpb.RequestOp{{Request: &kvpb.RequestOp_Put{Put: put}}},
	}}}
}

func (b *bucketClients) send(c *command.Command, r *request) {
	if n := b.w.leader(); n != nil && !b.w.ending {
		n.arrive(func() { n.propose(c, "", false, r) })
	}
}

// purge makes the steps of a purge as the KeyValue API does, until one fails or its node stops.
func (b *bucketClients) purge(ask *kvpb.BucketPurgeRequest) {
	ask.Bulk = b.w.chance(80)
	b.send(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: ask}}, &request{refuse: func() {}, applied: func(res mvcc.Result) {
		if step, _ := res.Response.(*kvpb.BucketPurgeResponse); len(step.GetNext()) > 0 && b.w.chance(90) {
			next := &kvpb.BucketPurgeRequest{Bucket: bucketName, Filter: ask.Filter, From: step.Next, Before: cmp.Or(ask.Before, step.Revision+1)}
			b.w.after(b.w.between(1, 50), func() { b.purge(next) })
		}
	}})
}

// committed judges the commands of an entry.
func (b *bucketClients) committed(e mvcc.Entry, a *mvcc.Applied) {
	p, events := b.w.judge.ref.machine.Published(), a.Events
	for i, c := range e.Commands {
		res, changes := a.Results[0][i], 0
		if res.Err == nil && beginsRemoval(c) {
			clear(b.used)
		}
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
		case *kvpb.TxnResponse:
			if compares := c.GetTxn().Compare; !resp.Succeeded && bytes.HasPrefix(compares[0].Key, []byte(bucketDir)) {
				b.used[string(compares[0].Key)] = true
			}
		case *kvpb.BucketResponse:
			b.created(resp.Bucket.Id)
		case *kvpb.BucketPurgeResponse:
			b.purged(c.GetBucketPurge(), string(resp.Next))
		}
	}
	b.nextID = p.NextID()
}

func beginsRemoval(c *command.Command) bool {
	return c.GetBucketPurge().GetBackground() || (c.GetBucketDelete() != nil && len(c.GetBucketDelete().From) == 0)
}

func (b *bucketClients) follow(c *command.Command, e *kvpb.Event) {
	key := string(e.Kv.Key)
	if before := c.GetBucketPurge().GetBefore(); before > 0 && b.keys[key] >= before {
		b.w.fail("a purge before revision %d deleted %s of revision %d", before, key, b.keys[key])
	}
	if e.Purged && b.used[key] {
		b.w.fail("%s was written or found after a deletion or purge had begun, which then removed it", key)
	}
	delete(b.keys, key)
	b.used[key] = e.Type == kvpb.Event_PUT
	if e.Kv.BucketOwned {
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
		matches := r != nil && strings.HasPrefix(key, strings.TrimSuffix(string(r.Filter), ">"))
		left += one(matches && key >= string(r.From) && (next == "" || key < next) && (r.Before == 0 || revision < r.Before))
	}
	if left > 0 {
		b.w.fail("the purge %v left %d keys before %q", r, left, next)
	}
}
