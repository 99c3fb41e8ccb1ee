package mvcc

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// purgeMachine has the bucket b, which keeps only the current entries.
type purgeMachine struct{ *bucketMachine }

func newPurgeMachine(t *testing.T, version uint32) purgeMachine {
	b := purgeMachine{newBucketMachineAt(t, defaultLimits, version)}
	b.do(`bucket_set {name: "b" settings {history: 1}}`)
	return b
}

// do applies a command that has to succeed, and returns the store's revision.
func (b purgeMachine) do(format string, args ...any) int64 {
	b.t.Helper()
	b.must(bucketCommand(b.t, fmt.Sprintf(format, args...)))
	return b.m.Published().Revision
}

// pass lets time pass, and then applies the sweeps that the leader would propose.
func (b purgeMachine) pass(d time.Duration) {
	for b.now += int64(d); ; {
		sweep, err := b.m.Published().NextSweep(b.now, Space{})
		must(b.t, err)
		if sweep == nil {
			return
		}
		b.must(sweep)
	}
}

// hides reports whether a range refuses the value that a key had at a revision.
func (b purgeMachine) hides(key string, revision int64) bool {
	b.t.Helper()
	_, err := b.m.Published().Range(&kvpb.RangeRequest{Key: []byte(key), Revision: revision})
	if !api.IsPurged(err) {
		must(b.t, err)
	}
	return err != nil
}

// putVersion is a value in the model of purges.
type putVersion struct {
	key      string
	revision int64
	replaced bool
	purgedAt int64 // the time of the first purge that covered it, or 0
}

// purgeRun applies random commands, and compares which values are hidden with a model.
type purgeRun struct {
	purgeMachine
	rng      *rand.Rand
	versions []*putVersion
	hidden   int
}

var purgedKeys = []string{"/b/a", "/b/a/", "/b/a/x", "/b/a/y", "/b/c/x", "/b/1/2/3/4/5/6/7/8/x", "/c", "c"}

// change applies a command. If it is a purge, purges selects the versions that it hides once they are replaced.
func (r *purgeRun) change(text string, purges func(*putVersion) bool) {
	_, events := r.must(bucketCommand(r.t, text))
	for _, e := range events {
		for _, v := range r.versions {
			v.replaced = v.replaced || v.key == string(e.Kv.Key)
		}
		if e.Type == kvpb.Event_PUT {
			r.versions = append(r.versions, &putVersion{key: string(e.Kv.Key), revision: e.Kv.ModRevision})
		}
	}
	for _, v := range r.versions {
		if purges != nil && v.replaced && purges(v) && capability.PurgeMarks.In(r.m.Published().Roster) {
			v.purgedAt = cmp.Or(v.purgedAt, r.now)
		}
	}
}

func (r *purgeRun) step() {
	p := r.m.Published()
	key, entry := purgedKeys[r.rng.IntN(len(purgedKeys))], purgedKeys[2+r.rng.IntN(4)]
	earlier := max(p.Compacted, 1) + r.rng.Int64N(p.Revision-max(p.Compacted, 1)+1)
	switch r.rng.IntN(20) {
	case 0:
		r.change(fmt.Sprintf(`bucket_write {key: %q operation: PURGE}`, entry), func(v *putVersion) bool { return v.key == entry })
	case 1:
		r.change(fmt.Sprintf(`purge {key: %q}`, key), func(v *putVersion) bool { return v.key == key })
	case 2:
		end := purgedKeys[r.rng.IntN(len(purgedKeys))]
		r.change(fmt.Sprintf(`purge {key: %q range_end: %q}`, key, end), func(v *putVersion) bool { return key <= v.key && v.key < end })
	case 3:
		r.change(fmt.Sprintf(`bucket_purge {bucket: "b" filter: "/b/*/x" before: %d}`, earlier), func(v *putVersion) bool {
			return (v.key == "/b/a/x" || v.key == "/b/c/x") && v.revision < earlier
		})
	case 4:
		r.change(`bucket_purge {bucket: "b" filter: "/b/a/>"}`, func(v *putVersion) bool { return strings.HasPrefix(v.key, "/b/a/") })
	case 5:
		r.change(fmt.Sprintf(`delete_range {key: %q}`, key), nil)
	case 6:
		if earlier > p.Compacted {
			r.compact(earlier)
		}
	case 7, 8, 9:
		r.pass([]time.Duration{time.Second, 4 * time.Second, 20 * time.Second, 44 * time.Second}[r.rng.IntN(4)])
	case 10, 11:
		text := fmt.Sprintf(`txn {success {range {key: %q revision: %d}} success {delete_range {key: "none"}}} msg_id: "%d" request_hash: "h"`, key, earlier, p.Index)
		if err := r.apply(bucketCommand(r.t, text)).Results[0][0].Err; (err != nil) != r.hides(key, earlier) {
			r.t.Fatalf("%s: got %v, unlike a read", text, err)
		}
	case 12, 13, 14:
		r.change(fmt.Sprintf(`bucket_write {key: %q value: "v"}`, entry), nil)
	default:
		r.change(fmt.Sprintf(`put {key: %q value: "v"}`, key), nil)
	}
}

// compact compacts, trims in small steps, and restarts.
func (r *purgeRun) compact(revision int64) {
	r.must(compactCommand(revision))
	var err error
	for more := true; more; must(r.t, err) {
		more, err = r.m.Trim(1)
	}
	r.m.st.Discard(r.m.Published().DiscardTS)
	r.m, err = open(r.m.st, r.m.Published().Index, r.limits)
	must(r.t, err)
}

// check reads each value that is not compacted in every way.
func (r *purgeRun) check() {
	p := r.m.Published()
	for _, v := range r.versions {
		if v.revision < p.Compacted {
			continue
		}
		hidden, age := r.hides(v.key, v.revision), time.Duration(r.now-v.purgedAt)
		mayHide, mustHide := v.purgedAt != 0 && age >= 45*time.Second, v.purgedAt != 0 && age >= 50*time.Second
		if (hidden && !mayHide) || (!hidden && mustHide) {
			r.t.Fatalf("%+v: hidden is %v, %v after the purge", v, hidden, age)
		}
		page, err := p.Events(EventQuery{After: api.End(v.revision - 1), Limit: 1})
		must(r.t, err)
		if err := p.CheckEvents(page.Events); api.IsPurged(err) != hidden {
			r.t.Fatalf("%+v: the event gets %v, but hidden is %v", v, err, hidden)
		}
		versions, err := p.Versions(&kvpb.VersionsRequest{Key: []byte(v.key), Before: &kvpb.Position{Revision: v.revision + 1}, Limit: 1})
		must(r.t, err)
		if e := versions.Events[0]; e.Kv.ModRevision != v.revision || e.Purged != hidden || (len(e.Kv.Value) == 0) != hidden {
			r.t.Fatalf("%+v: the version is %v, but hidden is %v", v, e, hidden)
		}
		if hidden {
			r.hidden++
		}
	}
}

func TestPurgesHideExactlyTheirValues(t *testing.T) {
	hidden := 0
	for seed := range uint64(20) {
		r := &purgeRun{purgeMachine: newPurgeMachine(t, uint32(capability.PurgeMarks)-1), rng: rand.New(rand.NewPCG(seed, 0))}
		for step := range 150 {
			if step == 20 {
				r.raiseTo(roster.Version)
			}
			r.step()
			r.check()
		}
		hidden += r.hidden

		// A node that catches up applies the same log in large batches, and neither trims nor restarts.
		late, err := Open(memstore.New(nil).State(), 0)
		must(t, err)
		_, err = late.Apply(r.log)
		must(t, err)
		if late.Published().Digest != r.m.Published().Digest {
			t.Errorf("seed %d: the digest depends on the batches", seed)
		}

		r.do(`put {key: "k"}`)
		r.compact(r.do(`put {key: "k"}`))
		f := &fixture{Machine: r.m, t: t}
		if n := f.stateKeys(stored.PrefixPurge) + f.stateKeys(stored.PrefixPurgeIndex); n != 0 {
			t.Errorf("seed %d: %d rows of marks are left after a compaction", seed, n)
		}
	}
	if hidden == 0 {
		t.Error("no value was ever hidden")
	}
}

func TestWhatAPurgeDoesNotHide(t *testing.T) {
	for name, commands := range map[string][]string{
		"what an administrator retains": {`bucket_write {key: "/b/kept" operation: PURGE}`},
		"the keys of a deleted bucket":  {`retain {prefix: "/b/kept"}`, `bucket_delete {bucket: "b"}`},
		"an entry that a purge keeps": {
			`retain {prefix: "/b/kept"}`, `bucket_write {key: "/b/kept" value: "new"}`, `bucket_purge {bucket: "b" keep: 2}`,
		},
	} {
		b := newPurgeMachine(t, roster.Version)
		b.do(`bucket_set {name: "b" settings {history: 5} update: true}`)
		b.do(`retain {prefix: "/b/kept" versions: 5}`)
		put := b.do(`bucket_write {key: "/b/kept" value: "v"}`)
		for _, c := range commands {
			b.do("%s", c)
		}
		b.do(`purge {key: "/other"}`)
		if b.pass(time.Minute); b.m.Published().Hidden() <= put || b.hides("/b/kept", put) {
			t.Errorf("%s: hidden up to %d, want the value of revision %d readable", name, b.m.Published().Hidden(), put)
		}
	}
}

func TestPurgeEndsNoRunningBackup(t *testing.T) {
	b := newPurgeMachine(t, roster.Version)
	b.do(`put {key: "/a" value: "%s"}`, strings.Repeat("v", 1000))
	put := b.do(`bucket_write {key: "/b/k" value: "secret"}`)
	page := func(ask *kvpb.BackupRequest) (*kvpb.BackupPage, error) {
		q, err := NewBackupQuery(ask)
		must(t, err)
		encoded, err := b.m.Published().Backup(q, 0, 1, 100)
		if q.Held != nil {
			q.Held.Close()
		}
		var p kvpb.BackupPage
		return &p, cmp.Or(err, proto.Unmarshal(encoded, &p))
	}
	p, err := page(&kvpb.BackupRequest{})
	must(t, err)
	b.do(`bucket_write {key: "/b/k" operation: PURGE}`)
	b.pass(time.Minute)
	saved := false
	for len(p.Next) > 0 {
		p, err = page(&kvpb.BackupRequest{Revision: put, Next: p.Next})
		must(t, err)
		saved = saved || strings.Contains(p.String(), "secret")
	}
	if !saved {
		t.Error("the running backup lacks a key of its revision")
	}
	if _, err := page(&kvpb.BackupRequest{Revision: put}); api.KindOf(err) != api.KindCompacted {
		t.Errorf("a new backup of revision %d: got %v, want compacted", put, err)
	}
}

// countedState counts the reads of rows, and the scans.
type countedState struct {
	store.State
	reads *int
}

type countedView struct {
	store.View
	reads *int
}

func (s countedState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return countedView{view, s.reads}, err
}

func (v countedView) Get(key []byte) ([]byte, error) { *v.reads++; return v.View.Get(key) }

func (v countedView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	*v.reads++
	return countedIterator{v.View.Scan(lower, upper, reverse), v.reads}
}

type countedIterator struct {
	store.Iterator
	reads *int
}

func (i countedIterator) Next() bool { *i.reads++; return i.Iterator.Next() }

func TestReadsDoNotGrowWithPurges(t *testing.T) {
	reads := func(purges int) (start, current, old int) {
		b, n := newPurgeMachine(t, roster.Version), 0
		put := b.do(`put {key: "/b/k" value: "old"}`)
		b.do(`put {key: "/b/k" value: "new"}`)
		for i := range purges {
			b.do(`purge {key: "/b/k%d"}`, i)
		}
		b.pass(time.Minute)
		var err error
		b.m, err = Open(countedState{b.m.st, &n}, b.m.Published().Index)
		must(t, err)
		start, n = n, 0
		b.hides("/b/k", 0)
		b.do(`put {key: "/b/k" value: "newer"}`)
		current, n = n, 0
		b.hides("/b/k", put)
		return start, current, n
	}
	start, current, _ := reads(0)
	_, _, old := reads(1)
	if s, c, o := reads(2000); s != start || c != current || o != old {
		t.Errorf("with 2,000 purges, a start, a get and a put, and a get of an old revision take %d, %d and %d reads, want %d, %d and %d", s, c, o, start, current, old)
	}
}

func TestWritingTransactionReadsBoundedMarks(t *testing.T) {
	b := newPurgeMachine(t, roster.Version)
	put := b.do(`put {key: "/b/k" value: "old"}`)
	b.do(`put {key: "/b/k" value: "new"}`)
	for range loggedMarksMax + 1 {
		b.must(purgeCommand([]byte("/b/l"), []byte("/b/m")))
	}
	b.pass(time.Minute)
	txn := bucketCommand(t, fmt.Sprintf(`txn {success {range {key: "/b/k" revision: %d}} success {put {key: "k"}}}`, put))
	// The text is remembered with message ids, so it must stay.
	const want = "too_large: a range of the transaction must be checked against more than 4096 later purges: read it in a request that writes nothing"
	if err := b.apply(txn).Results[0][0].Err; err == nil || err.Error() != want || b.hides("/b/k", put) {
		t.Errorf("got %v, want %s", err, want)
	}
	if got, want := errPurged(&kvpb.KeyValue{Key: []byte("k"), ModRevision: 2}, 0).Error(), `compacted: the value that key "k" got in revision 2 has been purged`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
