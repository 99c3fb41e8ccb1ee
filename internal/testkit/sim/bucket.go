package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

const (
	bucketStepKeys  = 1
	duplicateWindow = 500 * ms
)

// bucketClients write a bucket with a few duplicate ids, purge it, and delete and create it. They also read and write its
// keys as the native API and etcd's do. The fields describe the bucket as of the last committed entry.
type bucketClients struct {
	w       *world
	name    string
	dir     string // the prefix of the bucket's keys
	id      uint64
	keys    map[string]int64       // the mod revisions of the live keys that were created through the bucket
	used    map[string]bool        // the keys that were written or found since the last deletion or purge began
	doomed  map[string]bool        // the keys that a deletion or purge which has begun has yet to remove
	written map[string]bucketWrite // the last that was stored, by duplicate id
	nextID  uint64
}

type bucketWrite struct {
	revision, time int64
	floor          uint64 // its duplicate id is remembered while the window covers this floor
}

func (o *Options) bucketLoad() int64 { return min(o.lateLoad(), 1) * o.Buckets }

// startBuckets starts the clients of two buckets, and the janitor of a third one.
func (w *world) startBuckets(load int64) {
	for _, name := range []string{"a", "b", "c"} {
		w.buckets = append(w.buckets, &bucketClients{
			w: w, name: name, dir: api.BucketPrefix(name),
			keys: map[string]int64{}, used: map[string]bool{}, doomed: map[string]bool{}, written: map[string]bucketWrite{},
		})
	}
	(&janitor{bucketClients: w.buckets[0]}).act()
	for _, b := range w.buckets[1:] {
		for range load {
			b.act()
		}
	}
	w.finishRemovals()
}

func (b *bucketClients) act() {
	w := b.w
	if w.ending {
		b.abandonPurge()
		return
	}
	w.after(w.between(10, 80), b.act)
	if !capability.GuardedRemovals.In(w.roster()) {
		return
	}
	c, p := &command.Command{}, w.judge.ref.machine.Published()
	key := fmt.Appendf(nil, "%s%d/%d", b.dir, w.rng.IntN(2), w.rng.IntN(20))
	b.read(p, key)
	switch {
	case w.chance(20):
		c = b.otherWrite(key)
	case p.DeletionStep().GetBucket() == b.name && w.chance(30):
		step := p.DeletionStep()
		step.Bulk = w.chance(50)
		c.Op = &command.Command_BucketDelete{BucketDelete: step}
	case p.Bucket(b.name) == nil:
		config := fmt.Appendf(nil, `{"name":"KV_%s","duplicate_window":%d}`, b.name, duplicateWindow)
		c.Op = &command.Command_BucketSet{BucketSet: &kvpb.BucketSetRequest{Name: b.name, Settings: &kvpb.BucketSettings{History: 1 + w.rng.Int64N(3), Config: config}}}
	case p.SweepDue(0) && w.chance(20):
		c.Op = &command.Command_Sweep{Sweep: &command.Sweep{}}
	case w.chance(2):
		c.Op = &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: b.name, Bulk: w.chance(80)}}
	case w.chance(2):
		for range 1 + w.rng.IntN(2) {
			filter := []string{"", b.dir + "0/>", b.dir + "1/>"}[w.rng.IntN(3)]
			b.purge(&kvpb.BucketPurgeRequest{Bucket: b.name, Filter: []byte(filter), Background: true}, p.Revision)
		}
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
		got, err := p.BucketGet(auth.System, &kvpb.BucketGetRequest{Bucket: b.name, Key: key})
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
		n.arrive(func() { n.propose(c, r) })
	}
}

// purge makes the steps of a purge as the KeyValue API does, until one fails or its client stops. If the purge must
// wait for another one, it spares what is written after the revision arrival.
func (b *bucketClients) purge(ask *kvpb.BucketPurgeRequest, arrival int64) {
	ask.Bulk = b.w.chance(80)
	b.send(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: ask}}, &request{refuse: func() {}, applied: func(res mvcc.Result) {
		next := proto.CloneOf(ask)
		switch step, _ := res.Response.(*kvpb.BucketPurgeResponse); {
		case res.Err != nil && removals.Refused(res.Err):
			b.w.report.WaitingPurges++
			next.Before = arrival + 1
		case len(step.GetNext()) > 0:
			next.Background, next.From, next.Before = false, step.Next, cmp.Or(ask.Before, step.Revision+1)
		default:
			return
		}
		if b.w.chance(90) {
			b.w.after(b.w.between(1, 50), func() { b.purge(next, arrival) })
		}
	}})
}

// committed judges the commands of an entry.
func (b *bucketClients) committed(e mvcc.Entry, a *mvcc.Applied) {
	p, events := b.w.judge.ref.machine.Published(), a.Events
	for i, c := range e.Commands {
		res, changes := a.Results[0][i], 0
		ours := bucketOf(c) == b.name
		if ours && res.Err == nil && beginsRemoval(c) {
			b.began(c.GetBucketPurge())
		}
		for ; len(events) > 0 && events[0].Kv.ModRevision <= res.Revision; events = events[1:] {
			if bytes.HasPrefix(events[0].Kv.Key, []byte(b.dir)) {
				b.follow(c, events[0])
				changes++
			}
		}
		b.w.report.BulkSteps += one(changes > bucketStepKeys)
		if !ours {
			continue
		}
		switch resp := res.Response.(type) {
		case *kvpb.BucketWriteResponse:
			b.wrote(string(c.GetBucketWrite().DuplicateId), resp.Revision, changes > 0, p)
		case *kvpb.TxnResponse:
			if !resp.Succeeded {
				b.used[string(c.GetTxn().Compare[0].Key)] = true
			}
		case *kvpb.BucketResponse:
			b.created(resp.Bucket.Id)
		case *kvpb.BucketPurgeResponse:
			b.purged(c.GetBucketPurge(), string(resp.Next))
		}
	}
	b.nextID = p.NextID()
}

// bucketOf returns the bucket that a bucket's command names, or that has the first key which a transaction compares.
func bucketOf(c *command.Command) string {
	key := c.GetBucketWrite().GetKey()
	if compares := c.GetTxn().GetCompare(); len(compares) > 0 {
		key = compares[0].Key
	}
	return cmp.Or(c.GetBucketSet().GetName(), c.GetBucketPurge().GetBucket(), c.GetBucketDelete().GetBucket(), string(api.BucketOf(key)))
}

// began takes the first step of a purge, or with nil of a deletion.
func (b *bucketClients) began(r *kvpb.BucketPurgeRequest) {
	clear(b.used)
	for key, revision := range b.keys {
		if purges(r, key, revision) {
			b.doomed[key] = true
		}
	}
}

// purges reports whether the filter and the revision of a purge select a key. A filter is empty, a prefix followed
// by >, or the janitor's, which matches no key. With nil, it selects every key.
func purges(r *kvpb.BucketPurgeRequest, key string, revision int64) bool {
	inTime := r.GetBefore() == 0 || revision < r.GetBefore()
	return inTime && strings.HasPrefix(key, strings.TrimSuffix(string(r.GetFilter()), ">"))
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
	delete(b.doomed, key)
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
	if r == nil {
		return
	}
	left := 0
	for key, revision := range b.keys {
		inStep := key >= string(r.From) && (next == "" || key < next) && (len(r.To) == 0 || key < string(r.To))
		left += one(inStep && purges(r, key, revision))
	}
	if left > 0 {
		b.w.fail("the purge %v left %d keys before %q", r, left, next)
	}
}
