package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// costState counts what the applier reads and writes.
type costState struct {
	store.State
	keys, values, largestWrite int
}

type costView struct {
	store.View
	s *costState
}

type costIterator struct {
	store.Iterator
	s *costState
}

func (s *costState) Write(muts []store.Mutation) error {
	s.largestWrite = max(s.largestWrite, len(muts))
	return s.State.Write(muts)
}

func (s *costState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return costView{view, s}, err
}

func (v costView) Get(key []byte) ([]byte, error) {
	value, err := v.View.Get(key)
	v.s.values += len(value)
	return value, err
}

func (v costView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	return costIterator{v.View.Scan(lower, upper, reverse), v.s}
}

func (it costIterator) Next() bool { it.s.keys++; return it.Iterator.Next() }

func (it costIterator) Visited() int { return 0 }

func (it costIterator) Value() []byte {
	value := it.Iterator.Value()
	it.s.values += len(value)
	return value
}

func (it costIterator) Head(n int) (head []byte, verified bool) {
	value := it.Iterator.Value()
	return value[:min(n, len(value))], false
}

// deferringFixture is of a cluster version, and defers all but the smallest deletes.
func deferringFixture(t *testing.T, version int) (*fixture, *costState) {
	l, node := defaultLimits, memstore.New(nil)
	l.deleteKeys, l.large = 300, largeLimits{keys: 2000, keyBytes: 30_000, entryChanges: 10, partChanges: 16}
	l.spillBytes, l.listedEvents, l.retention.CopyBytes = 1000, 50, 100
	cost := &costState{State: node.State()}
	m, err := open(cost, 0, l)
	must(t, err)
	f := &fixture{m, t, node}
	f.setUp(`1 x change { found { version: 1 members { id: 1 name: "n" } voters: 1 } }`)
	for v := 2; v <= version; v++ {
		f.setUp(fmt.Sprintf("1 x change { raise { version: %d changes: %d } }", v, v-1))
	}
	return f, cost
}

func (f *fixture) putMany(n int, format string, value []byte, lease int64) {
	for i := range n {
		c := putCommand(fmt.Sprintf(format, i), value)
		c.GetPut().Lease = lease
		if res := f.applyTimed(c); res.Err != nil {
			f.t.Fatal(res.Err)
		}
	}
}

// The model has the results of deferred deletes. This is about their cost, and events that Apply leaves out.
func TestLargeDelete(t *testing.T) {
	const keys, valueBytes = 1000, 2000
	f, cost := deferringFixture(t, 6)
	f.setUp(`1 x lease_grant { id: 7 ttl_millis: 5000 }`)
	f.setUp(`1 x retain { prefix: "k" versions: 2 }`)
	f.putMany(keys-1, "k%04d", make([]byte, valueBytes), 7)
	f.putMany(1, "klock/%016x", nil, 7)
	before := f.Published()
	*cost = costState{State: cost.State}
	txn := `txn { success { put { key: "a" } } success { delete_range { key: "k" range_end: "l" } } success { put { key: "z" } } }`
	applied, err := f.Apply([]Entry{{Index: before.Index + 1, Term: 1, Time: 1e18, Commands: []*command.Command{parse(t, txn, &command.Command{})}}})
	must(t, err)
	if cost.values > 10*valueBytes || cost.largestWrite > 200 {
		t.Errorf("it has read %d bytes of values, and written %d rows at once", cost.values, cost.largestWrite)
	}
	p := f.Published()
	if deleted := applied.Results[0][0].Response.(*kvpb.TxnResponse).Responses[1].GetDeleteRange().Deleted; deleted != keys || p.Keys() != 2 || p.Revision != before.Revision+1 {
		t.Errorf("%d keys are deleted, and %d left at revision %d", deleted, p.Keys(), p.Revision)
	}
	if len(applied.Events) != 2 || p.Unlisted != (Unlisted{p.Revision, p.Revision}) {
		t.Errorf("%d events, %+v", len(applied.Events), p.Unlisted)
	}
	page, err := p.Events(EventQuery{After: api.End(before.Revision)})
	must(t, err)
	for sub, e := range page.Events {
		if e.Sub != int64(sub) || e.Last != (sub == keys+1) || sub > 0 && bytes.Compare(page.Events[sub-1].Kv.Key, e.Kv.Key) >= 0 {
			t.Fatalf("event %d is %v", sub, e)
		}
	}
	if lease, err := p.Lease(7, true); err != nil || len(lease.Keys) > 0 || len(page.Events) != keys+2 {
		t.Errorf("%d events; the lease is %v, %v", len(page.Events), lease, err)
	}
	if got := f.get("k0500", before.Revision); len(got.GetValue()) != valueBytes {
		t.Errorf("before the delete: %v", got)
	}
}

func TestLargeDeleteSharesTimers(t *testing.T) {
	f, _ := deferringFixture(t, 6)
	for i := range 2*alsoGoneMax + 10 {
		must(t, f.applyTexts(fmt.Sprintf(`put { key: "k%04d" ttl_millis: 9000 }`, i)))
	}
	live := scanTimers(t, f.Published())
	applied, err := f.Apply([]Entry{{Index: f.Published().Index + 1, Term: 1, Time: 1e18, Commands: []*command.Command{
		deleteCommand("k0001", "l"), parse(t, `put { key: "k0005" ttl_millis: 7000 }`, &command.Command{}),
	}}})
	must(t, err)
	live.follow(applied)
	if len(applied.Timers) != 4 || len(live) != 2 || !live.same(scanTimers(t, f.Published())) {
		t.Errorf("%d timers were reported, and %d are left", len(applied.Timers), len(live))
	}
}

func TestLargeDeleteSpillsEmptyLeases(t *testing.T) {
	const leases = 500
	f, cost := deferringFixture(t, 6)
	for id := int64(1); id <= leases; id++ {
		must(t, f.applyTexts(fmt.Sprintf(`lease_grant { id: %d ttl_millis: 9000 }`, id)))
		f.putMany(1, fmt.Sprintf("k%04d/%%d", id), nil, id)
	}
	must(t, f.applyTexts(`delete_range { key: "k" range_end: "l" }`, `put { key: "again" lease: 1 }`))
	if cost.largestWrite >= leases {
		t.Errorf("it has written %d rows at once", cost.largestWrite)
	}
	for id, want := range map[int64]int{1: 1, 2: 0, leases: 0} {
		if l, err := f.Published().Lease(id, true); err != nil || len(l.Keys) != want {
			t.Errorf("lease %d is %v, %v", id, l, err)
		}
	}
}

// The cache of live keys is not told of the keys of a large delete, so it must forget them.
func TestLargeDeleteResetsLiveKeys(t *testing.T) {
	f := newFixture(t)
	f.roster, f.limits.large.entryChanges, f.limits.listedEvents = &command.Roster{Version: 6}, 0, 0
	f.putMany(20, "k%02d", nil, 0)
	for _, want := range []int{20, 0} {
		resp, err := f.Published().Range(&kvpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
		if err != nil || len(resp.Kvs) != want {
			t.Fatalf("got %v, %v; want %d keys", resp, err, want)
		}
		f.apply(deleteCommand("k", "l"))
	}
}

// The old values of a deleted range are still on the disk, and the next split of its segment would read them.
func TestLargeDeleteIsCachedAsEmpty(t *testing.T) {
	f, cost := deferringFixture(t, 6)
	f.putMany(100, "k%02d", nil, 0)
	f.applyTimed(deleteCommand("k", "l"))
	cost.keys = 0
	resp, err := f.Published().Range(&kvpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	if err != nil || resp.Count > 0 || cost.keys > 0 {
		t.Errorf("got %v, %v after %d steps in the store", resp, err, cost.keys)
	}
}

// A scan of a refilled range would pass all old versions, and the cache of live keys reads whole values.
func TestLargeDeleteLeavesCacheAfterSomeValues(t *testing.T) {
	const keys, valueBytes = 80, 2000
	digests := map[any]bool{}
	for cached := range keys {
		f, cost := deferringFixture(t, 6)
		f.limits.liveValueBytes = cached * valueBytes
		f.putMany(keys, "k%02d", nil, 0)
		f.applyTimed(deleteCommand("k", "l"))
		f.putMany(keys, "k%02d", make([]byte, valueBytes), 0)
		*cost = costState{State: cost.State}
		must(t, f.applyTexts(`put { key: "k50x" }`, `txn { success { delete_range { key: "k60" } }
			success { delete_range { key: "k20" range_end: "k35" } } success { delete_range { key: "k" range_end: "l" } } }`))
		if cost.keys > keys-cached+5 || cost.values > (cached+20)*(valueBytes+100) || f.Published().Keys() > 0 {
			t.Errorf("with room for %d values: %d steps, %d bytes of values, %d keys left", cached, cost.keys, cost.values, f.Published().Keys())
		}
		digests[f.meta.Digest] = true
	}
	if len(digests) != 1 {
		t.Errorf("%d different digests", len(digests))
	}
}

func TestDeleteIsRefusedBeforeTheWork(t *testing.T) {
	for _, c := range []struct {
		version, keys, visits int
		format, want          string
	}{
		{5, 1000, 2 * segmentKeysMax, "k%04d", "the range has more than 300 keys to delete: delete it in parts"},
		{6, 2001, 2 * segmentKeysMax, "k%04d", "the range has more than 2000 keys to delete: delete it in parts"},
		{6, 31, 100, "k%0999d", "the keys to delete have more than 30000 bytes: delete the range in parts"},
	} {
		f, cost := deferringFixture(t, c.version)
		f.putMany(c.keys, c.format, []byte("value"), 0)
		cost.keys, cost.values = 0, 0
		res := f.applyTimed(deleteCommand("k", "l"))
		if res.Err == nil || res.Err.Kind != api.KindTooLarge || res.Err.Message != c.want || f.Published().Keys() != int64(c.keys) {
			t.Errorf("%+v: %v, and %d keys are left", c, res.Err, f.Published().Keys())
		}
		if cost.keys > c.visits || cost.values > 0 {
			t.Errorf("%+v: it has visited %d keys and read %d bytes", c, cost.keys, cost.values)
		}
	}
}

func TestCostOfLargeDeleteNeedsNoScan(t *testing.T) {
	f, _ := deferringFixture(t, 6)
	f.setUp(`1 x retain { prefix: "k" versions: 2 }`)
	f.putMany(1999, "k%04d", nil, 0)
	exact, err := f.Published().Cost(deleteCommand("k", "l"), true)
	must(t, err)
	about, err := f.Published().Cost(deleteCommand("k", "l"), false)
	must(t, err)
	if exact.DeleteBytes != 1999*rowsPerDelete*(5+rowBytes) || about.DeleteBytes < exact.DeleteBytes*9/10 || about.RuleBytes < exact.RuleBytes*9/10 {
		t.Errorf("scanned: %+v, estimated: %+v", exact, about)
	}
}

// Entries of long transactions have the same results whether or not deletes are deferred, and as on a map.
func TestRangesWithinLongTransactions(t *testing.T) {
	g := rand.New(rand.NewPCG(46, 0))
	f, _ := deferringFixture(t, 6)
	f.limits.segmentKeys = 8
	var live []string
	key := func() string { return fmt.Sprintf("k%03d", g.IntN(300)) }
	for range 60 {
		f.limits.large.entryChanges = oneOf(&generator{Rand: g}, 0, 100, 1000)
		var commands []*command.Command
		var want [][]string
		for range 4 {
			var text strings.Builder
			var results []string
			keys, written := slices.Clone(live), map[string]bool{}
			var deleted []keyrange.Interval
			for range 80 {
				from, to := key(), key()
				if g.IntN(3) > 0 {
					to = min(to, from[:3]+"9")
				}
				i, found := slices.BinarySearch(keys, from)
				j, _ := slices.BinarySearch(keys, max(from, to))
				within := func(key string) bool { return from <= key && key < to }
				switch op := g.IntN(20); {
				case op < 9 && !written[from] && !slices.ContainsFunc(deleted, func(d keyrange.Interval) bool { return d.Contains([]byte(from)) }):
					fmt.Fprintf(&text, "success { put { key: %q } }", from)
					written[from], results = true, append(results, "")
					if !found {
						keys = slices.Insert(keys, i, from)
					}
				case op == 9 && !slices.ContainsFunc(keys[i:j], func(key string) bool { return written[key] && within(key) }):
					fmt.Fprintf(&text, "success { delete_range { key: %q range_end: %q } }", from, to)
					keys, deleted, results = slices.Delete(keys, i, j), append(deleted, keyrange.Interval{Lower: from, Upper: to}), append(results, fmt.Sprint(j-i))
				case op > 9:
					page, order := slices.Clone(keys[i:j]), "ASCEND"
					if op%2 == 0 {
						slices.Reverse(page)
						order = "DESCEND"
					}
					fmt.Fprintf(&text, "success { range { key: %q range_end: %q limit: 3 sort_order: %s } }", from, to, order)
					results = append(results, fmt.Sprint(j-i, page[:min(3, j-i)]))
				}
			}
			if g.IntN(4) == 0 {
				text.WriteString(`success { put { key: "z" lease: 9 } }`)
				keys, results = live, nil
			}
			commands, want, live = append(commands, parse(t, "txn {"+text.String()+"}", &command.Command{})), append(want, results), keys
		}
		for n, res := range f.apply(commands...).Results[0] {
			if got := shownResults(res.Response); !slices.Equal(got, want[n]) {
				t.Fatalf("%v: %v\n got %q\nwant %q", commands[n], res.Err, got, want[n])
			}
		}
	}
}

func shownResults(resp proto.Message) (results []string) {
	txn, _ := resp.(*kvpb.TxnResponse)
	for _, op := range txn.GetResponses() {
		var keys []string
		for _, kv := range op.GetRange().GetKvs() {
			keys = append(keys, string(kv.Key))
		}
		switch {
		case op.GetPut() != nil:
			results = append(results, "")
		case op.GetRange() != nil:
			results = append(results, fmt.Sprint(op.GetRange().Count, keys))
		default:
			results = append(results, fmt.Sprint(op.GetDeleteRange().Deleted))
		}
	}
	return results
}

// A purge reads only the remembered replies that concern it, or that are new since the last one.
func TestPurgeReadsFewReplies(t *testing.T) {
	f, cost := deferringFixture(t, 6)
	f.putMany(200, "k%03d", []byte("secret"), 0)
	put := func(i int) *Result {
		return f.applyTimed(parse(t, fmt.Sprintf(`put { key: "k%03d" prev_kv: true } msg_id: "%d" request_hash: "h"`, i, i), &command.Command{}))
	}
	for i := range 200 {
		put(i)
		if i == 197 {
			f.applyTimed(purgeCommand([]byte("other"), nil))
		}
	}
	cost.values = 0
	f.applyTimed(purgeCommand([]byte("k100"), nil))
	f.applyTimed(purgeCommand([]byte("k199"), nil))
	if cost.values > 1000 {
		t.Errorf("it has read %d bytes", cost.values)
	}
	for i := range 200 {
		if res := put(i); !res.Duplicate || res.Omitted != (i == 100 || i == 199) {
			t.Errorf("reply %d is %+v", i, res)
		}
	}
}

// Loader and Verifier agree on runs of deletes. TestModel restores valid ones.
func TestRunsOfBackups(t *testing.T) {
	kv := func(key string, mod int64) *kvpb.KeyValue {
		return &kvpb.KeyValue{Key: []byte("/b/" + key), CreateRevision: mod, ModRevision: mod, Version: 1, TimeNanos: 1}
	}
	for events, valid := range map[string]bool{"abc": true, "caX": true, "aa": false, "ax": false, "Xx": true, "baAa": true, "aXa": false, "Xxx": false, "XxX": false} {
		var packer deleterun.Packer
		page := &kvpb.BackupPage{Revision: 3}
		for sub, c := range events { // capitals are puts
			e := &kvpb.Event{Sub: int64(sub), Last: sub == len(events)-1, Kv: kv(strings.ToLower(string(c)), 3)}
			if c >= 'a' {
				e.Type = kvpb.Event_DELETE
			}
			page.Events = packer.Append(page.Events, e)
		}
		loader, err := NewLoader(memstore.New(nil).State(), nil)
		must(t, err)
		for _, add := range []func(*kvpb.BackupPage) error{loader.Add, new(Verifier).Add} {
			must(t, add(&kvpb.BackupPage{Revision: 2, Count: 3, Kvs: []*kvpb.KeyValue{kv("a", 2), kv("b", 2), kv("c", 2)}}))
			if err := add(page); (err == nil) != valid {
				t.Errorf("%s: %v", events, err)
			}
		}
	}
}

// A transaction may use the room that its large delete frees, and no more.
func TestQuotaCountsLargeDelete(t *testing.T) {
	f, _ := deferringFixture(t, 6)
	f.setUp(`1 x quota_set { prefix: "k" max_bytes: 1000 }`)
	f.putMany(100, "k%04d", []byte("value"), 0)
	for _, size := range []int{499, 498} {
		txn := fmt.Sprintf(`txn { success { delete_range { key: "k0000" range_end: "k0050" } } success { put { key: "kx" value: %q } } }`, strings.Repeat("v", size))
		if res := f.applyTimed(parse(t, txn, &command.Command{})); (res.Err == nil) != (size == 498) {
			t.Errorf("a value of %d bytes: %v", size, res.Err)
		}
	}
	if q := f.Published().quotas[0]; q.Bytes != 1000 || q.Keys != 51 {
		t.Errorf("got %v", q)
	}
}

// Each pass over a cold range reads its values from the disk.
func TestDeleteWithinByteLimitScansOnce(t *testing.T) {
	const keys = 1000
	f, cost := deferringFixture(t, 6)
	f.limits.large.keyBytes = keys * api.MaxKeyBytes
	f.putMany(keys, "k%04d", nil, 0)
	cost.keys = 0
	if res := f.applyTimed(deleteCommand("k", "l")); res.Err != nil || f.Published().Keys() > 0 || cost.keys > keys+2*segmentKeysMax {
		t.Errorf("%v after %d steps in the store", res.Err, cost.keys)
	}
}
