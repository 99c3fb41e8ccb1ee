package mvcc

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
)

// Buckets have the entries that the model has, whichever API writes, through compactions and
// restarts, and however the log is divided among calls of Apply.
func TestBucketsAgainstModel(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := newBucketRun(t, seed)
			for range 300 {
				r.step()
			}
			r.check()
			r.checkReplica()
		})
	}
}

// bucketRun gives the same random commands to a machine and to the model.
type bucketRun struct {
	*rand.Rand
	*bucketMachine
	model   bucketModel
	pending []*command.Command // of the next entry
	kinds   []api.Kind         // of their errors
	// restorable leaves out what a backup does not keep: the order of keys in a revision, the time
	// to live of a marker after the base, and that a purge before a revision leaves no markers.
	restorable   bool
	clockStopped bool
}

func newBucketRun(t *testing.T, seed uint64) *bucketRun {
	r, l := &bucketRun{Rand: rand.New(rand.NewPCG(seed, 35))}, defaultLimits
	if seed%2 == 0 {
		l.purgeKeys, l.retention.StepRows = 2, 3
	}
	r.bucketMachine = newBucketMachine(t, l)
	r.model = bucketModel{revision: 1, now: r.now, live: map[string]*modelKey{}, buckets: map[string]*modelBucket{}}
	return r
}

func oneOf[T any](r *bucketRun, choices ...T) T { return choices[r.IntN(len(choices))] }

func (r *bucketRun) name() string { return oneOf(r, "a", "a", "a", "a-b") }

func (r *bucketRun) key() string {
	return "/" + r.name() + "/" + oneOf(r, "x", "y", "x/1", "x/2", "y/1", "x*", "xx")
}

func (r *bucketRun) filter(name string) []byte {
	return []byte("/" + name + "/" + oneOf(r, ">", "x", "x*", "*", "*/1", "x/>", "y/1"))
}

func (r *bucketRun) add(c *command.Command, kind api.Kind) {
	if r.IntN(2) == 0 {
		c.MsgId = fmt.Sprint(r.Uint64())
	}
	r.pending, r.kinds = append(r.pending, c), append(r.kinds, kind)
}

// flush applies the pending commands in one entry.
func (r *bucketRun) flush() {
	for i, res := range r.apply(r.pending...).Results[0] {
		if got := resultKind(res); got != r.kinds[i] {
			r.t.Fatalf("%v: %v, want %q", r.pending[i], res.Err, r.kinds[i])
		}
	}
	r.pending, r.kinds = nil, nil
	r.sweep()
}

func resultKind(res Result) api.Kind {
	if res.Err == nil {
		return ""
	}
	return res.Err.Kind
}

func (r *bucketRun) step() {
	switch n := r.IntN(100); {
	case n < 50:
		r.write()
	case n < 65:
		r.writeNatively()
	case n < 72:
		r.set()
	case n < 76:
		r.purge()
	case n < 80:
		r.expire()
	case n < 84 && !r.clockStopped:
		r.flush()
		r.now += oneOf[int64](r, 1, 400, 1500, 6000, api.DefaultMarkerMillis/2) * 1e6
		r.model.now = r.now
		r.model.trim()
		r.sweep()
	case n < 87:
		if r.flush(); !r.restorable {
			r.compactAndRestart()
		}
	default:
		r.check()
	}
}

func (r *bucketRun) write() {
	key := r.key()
	w := &kvpb.BucketWriteRequest{Key: []byte(key), Operation: oneOf[kvpb.BucketWriteRequest_Operation](r, 0, 0, 0, 0, 0, 1, 1, 2), HeaderBytes: oneOf[int64](r, 0, 0, 0, 9)}
	if w.TtlMillis = oneOf[int64](r, 0, 0, 0, 0, 1000, 9000); w.Operation == kvpb.BucketWriteRequest_PUT {
		w.Value, w.TtlMillis = fmt.Append(nil, r.IntN(1000)), oneOf(r, w.TtlMillis, w.TtlMillis, w.TtlMillis, -1)
	} else if w.Operation == kvpb.BucketWriteRequest_DELETE || r.restorable {
		w.TtlMillis = 0 // a delete's marker could stay longer, behind older entries
	}
	if b := r.model.of(key); b != nil && r.IntN(3) == 0 {
		candidates := append([]modelEntry{{}}, b.lists[key]...)
		w.ExpectedRevision = &oneOf(r, &candidates[len(candidates)-1], &candidates[r.IntN(len(candidates))]).at.Revision
	}
	r.add(&command.Command{Op: &command.Command_BucketWrite{BucketWrite: w}}, r.model.write(w))
}

// writeNatively adds a transaction of puts, or the deletion of a range.
func (r *bucketRun) writeNatively() {
	var entries []modelEntry
	txn := &kvpb.TxnRequest{}
	if from, to := r.key(), r.key(); r.IntN(3) == 0 && from < to {
		txn.Success = []*kvpb.RequestOp{{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)}}}}
		for _, key := range slices.Sorted(maps.Keys(r.model.live)) {
			if from <= key && key < to {
				entries = append(entries, modelEntry{key: key, kind: "delete"})
			}
		}
	} else {
		for _, key := range slices.Compact([]string{from, to}) {
			if r.restorable && len(entries) > 0 {
				break
			}
			txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: []byte(key), Value: []byte("native")}}})
			entries = append(entries, modelEntry{key: key, kind: "put", value: "native"})
		}
	}
	r.model.change(nil, entries...)
	r.add(&command.Command{Op: &command.Command_Txn{Txn: txn}}, "")
}

func (r *bucketRun) set() {
	set := &kvpb.BucketSetRequest{Name: r.name(), Update: r.IntN(3) == 0, Settings: &kvpb.BucketSettings{
		History: oneOf[int64](r, 1, 2, 5), TtlMillis: oneOf[int64](r, 0, 0, 0, 5000), AllowTtl: r.IntN(4) > 0,
		ExpiryMarkerMillis: oneOf[int64](r, 0, 2000), MarkerMillis: oneOf[int64](r, 0, 0, 3000), MaxValueBytes: oneOf[int64](r, 0, 0, 11),
	}}
	r.add(&command.Command{Op: &command.Command_BucketSet{BucketSet: set}}, r.model.set(set))
	r.flush()
}

// expire does what the leader does when a key's time to live has passed.
func (r *bucketRun) expire() {
	if k := r.model.live[r.key()]; k != nil && k.ttl > 0 {
		keys := []*command.ExpireKey{{Key: []byte(k.key), ModRevision: k.at.Revision}}
		r.add(&command.Command{Op: &command.Command_Expire{Expire: &command.Expire{Keys: keys}}}, "")
		r.model.change(nil, modelEntry{key: k.key, kind: "expire"})
	}
}

// purge purges or deletes a bucket in all its steps.
func (r *bucketRun) purge() {
	ask, remove := &kvpb.BucketPurgeRequest{Bucket: r.name()}, r.IntN(4) == 0
	if r.flush(); r.model.buckets[ask.Bucket] == nil {
		return
	}
	if !remove {
		ask.Filter = oneOf(r, nil, r.filter(ask.Bucket))
		if ask.Keep = oneOf[int64](r, 0, 0, 1, 2); ask.Keep == 0 && !r.restorable {
			ask.Before = oneOf(r, 0, max(1, r.model.revision-r.Int64N(10)))
		}
	}
	sum, deleted := r.purgeAll(ask, remove)
	purged, adopted, want := r.model.purge(ask)
	if r.model.revision = sum.Revision; remove {
		delete(r.model.buckets, ask.Bucket)
		purged = int64(len(want))
	}
	if sum.Purged != purged || sum.Adopted != adopted || !slices.Equal(deleted, want) {
		r.t.Fatalf("%v: %v, deleted %q; want %d purged, %d adopted, deleted %q", ask, sum, deleted, purged, adopted, want)
	}
}

// check compares all kinds of reads with the model.
func (r *bucketRun) check() {
	r.flush()
	p := r.m.Published()
	live, err := p.Range(&kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil || p.Revision != r.model.revision || live.Count != int64(len(r.model.live)) || len(live.Kvs) != len(r.model.live) {
		r.t.Fatalf("%v, %v; want %d keys at revision %d", live, err, len(r.model.live), r.model.revision)
	}
	for _, name := range []string{"a", "a-b"} {
		info, err := r.m.Published().BucketInfo("", &kvpb.BucketInfoRequest{Name: name})
		b := r.model.buckets[name]
		if b == nil && api.KindOf(err) == api.KindNotFound {
			continue
		}
		if b == nil || err != nil {
			r.t.Fatalf("bucket %s: %v, %v; want %v", name, info, err, b)
		}
		r.checkState(b, info.Bucket.State)
		r.checkGets(name, b)
		r.checkEntries(b, &kvpb.BucketEntriesRequest{Bucket: name})
		r.checkEntries(b, &kvpb.BucketEntriesRequest{
			Bucket: name, Filters: [][]byte{r.filter(name), r.filter(name)}[:r.IntN(3)], LastOnly: r.IntN(2) == 0,
			After: oneOf(r, nil, &kvpb.Position{Revision: r.Int64N(p.Revision + 2)}), Limit: r.Int64N(4), MaxBytes: oneOf[int64](r, 0, 1, 300),
		})
	}
}

func (r *bucketRun) checkState(b *modelBucket, got *kvpb.BucketState) {
	all := b.entries(&kvpb.BucketEntriesRequest{})
	var size int
	for _, e := range all {
		size += len(e.key) + len(e.value)
	}
	var first, last modelEntry
	if len(all) > 0 {
		first, last = all[0], all[len(all)-1]
	}
	if got.Entries != int64(len(all)) || got.Keys != int64(len(b.lists)) || got.Bytes != int64(size) ||
		got.FirstRevision != first.at.Revision || got.FirstNanos != first.time || got.LastRevision < last.at.Revision {
		r.t.Fatalf("state %v of %v", got, all)
	}
}

func (r *bucketRun) checkGets(name string, b *modelBucket) {
	get := func(key string, revision int64, want modelEntry, found bool) {
		resp, err := r.m.Published().BucketGet("", &kvpb.BucketGetRequest{Bucket: name, Key: []byte(key), Revision: revision})
		if err != nil || found != (resp.Entry != nil) || found && modelEntryOf(resp.Entry.Event).String() != want.String() {
			r.t.Fatalf("get %q at %d: %v, %v; want %v", key, revision, resp, err, want)
		}
	}
	all := b.entries(&kvpb.BucketEntriesRequest{})
	for range 5 {
		key, revision := r.key(), max(1, r.model.revision+1-r.Int64N(15))
		if r.model.of(key) == b {
			want, found := b.last(key)
			get(key, 0, want, found)
		} else {
			key = ""
		}
		var want modelEntry
		i := slices.IndexFunc(all, func(e modelEntry) bool { return e.at.Revision == revision && (key == "" || e.key == key) })
		if i >= 0 {
			want = all[i]
		}
		get(key, revision, want, i >= 0)
	}
}

// checkEntries reads all pages, while the keys go on changing.
func (r *bucketRun) checkEntries(b *modelBucket, ask *kvpb.BucketEntriesRequest) {
	r.flush()
	want := b.entries(ask)
	var got []modelEntry
	for ask.Count = true; ; {
		page, err := r.m.Published().BucketEntries(ask)
		if err != nil || page.Count != int64(len(want)-len(got)) || ask.Limit > 0 && len(page.Entries) > int(ask.Limit) {
			r.t.Fatalf("%v: %v, %v; want %v after %v", ask, page, err, want, got)
		}
		for _, e := range page.Entries {
			got = append(got, modelEntryOf(e.Event))
		}
		if !page.More {
			break
		}
		at := got[len(got)-1].at
		ask.Revision, ask.After = page.Revision, &kvpb.Position{Revision: at.Revision, Sub: at.Sub}
		r.write()
		r.flush()
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("%v:\n got %v\nwant %v", ask, got, want)
	}
}

// checkReplica applies the same log in other portions to a second machine.
func (r *bucketRun) checkReplica() {
	replica, err := open(memstore.New(nil).State(), 0, r.limits)
	for log := r.log; err == nil && len(log) > 0; {
		n := min(1+r.IntN(30), len(log))
		_, err = replica.Apply(log[:n])
		log = log[n:]
	}
	if err != nil || replica.Published().Digest != r.m.Published().Digest {
		r.t.Fatalf("the replica has another digest: %v", err)
	}
	r.m = replica
	r.check()
}
