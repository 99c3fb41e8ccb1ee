package badgerstore

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

// TestMetamorphic does the same random operations on this driver and on
// memstore, with restarts, kills and random options in between, and compares
// every answer.
func TestMetamorphic(t *testing.T) {
	testkit.Seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		dir := t.TempDir()
		m := &machine{t: t, rng: rng, dir: dir, index: 1, written: map[string][]store.Mutation{},
			disk: open(t, tinyConfig(dir, rng)), model: memstore.New(storetest.Bootstrap())}
		for range 250 {
			m.step()
		}
		m.compareHeld()
		m.compare()
		ok(t, m.disk.Scrub(nil))
		ok(t, m.disk.Close())
	})
}

// tinyConfig mostly has tables and levels so small that a few writes fill several levels, and that
// the history of a key spans several tables.
func tinyConfig(dir string, rng *rand.Rand) Config {
	cfg := config(dir, rng)
	if s := &cfg.tune.state; rng.IntN(4) > 0 {
		s.BlockBytes, s.BaseTableBytes, s.BaseLevelBytes = 256<<rng.IntN(4), 8<<(10+rng.IntN(3)), 4<<(10+rng.IntN(4))
		s.ReadyBytes = 16 << (10 + rng.IntN(4))
	}
	return cfg
}

type machine struct {
	t       *testing.T
	rng     *rand.Rand
	dir     string
	disk    *Store
	model   *memstore.Store
	index   uint64 // of the last entry
	term    uint64
	discard store.TS
	held    []heldView
	written map[string][]store.Mutation // of each key, in the order of their TS
}

// heldView is a view that stays open while the state goes on, and what it shows.
type heldView struct {
	view store.View
	it   store.Iterator // pins the memtables and tables of its time
	want string
}

func (m *machine) step() {
	switch n := m.rng.IntN(100); {
	case n < 40:
		m.write()
	case n < 60:
		m.append()
	case n < 67:
		m.read()
	case n < 69:
		m.readLog()
	case n < 75:
		m.hold()
	case n < 80:
		m.checkpoint()
	case n < 84:
		index := m.rng.Uint64N(m.disk.Log().Checkpoint() + 1)
		m.both(func(n store.Node) error { return n.Log().Truncate(index) })
	case n < 88:
		m.discard = max(m.discard, m.randomTS())
		m.disk.State().Discard(m.discard)
		m.model.State().Discard(m.discard)
	case n < 91:
		m.install()
	case n < 95:
		m.restart()
	case n < 96:
		merge(m.t, m.disk)
	case n < 97:
		ok(m.t, m.disk.Reclaim(nil))
	case n < 98:
		ok(m.t, m.disk.state.RebuildIndex())
	default:
		m.compare()
	}
}

func (m *machine) both(do func(store.Node) error) {
	m.t.Helper()
	ok(m.t, do(m.model))
	ok(m.t, do(m.disk))
}

// merge merges all tables, which drops what was discarded.
func merge(t *testing.T, s *Store) {
	t.Helper()
	ok(t, s.state.MergeDown(func(do func() error) error { return do() }))
}

// randomTS is one that the state may hold.
func (m *machine) randomTS() store.TS {
	return store.TS(m.rng.Uint64N(uint64(store.EndOf(m.index)))) + 1
}

func (m *machine) key() []byte { return testkit.KeyNumber(m.rng.IntN(testkit.Keys)) }

func (m *machine) write() {
	var muts []store.Mutation
	for n := range 1 + m.rng.IntN(30) {
		mut := store.Mutation{Key: m.key(), TS: store.At(m.index, 0) + store.TS(n)}
		if mut.TS <= m.discard {
			continue // Nothing is written there, only read.
		}
		// The same key at the same TS is the same mutation, as in a replay.
		mut.Delete = uint64(mut.TS)%3 == uint64(len(mut.Key))%3
		if !mut.Delete {
			mut.Value = []byte(strings.Repeat(fmt.Sprintf("%s at %d,", mut.Key, mut.TS), int(mut.TS%5)*int(mut.TS%200)))
		}
		muts = append(muts, m.withNewer(mut)...)
	}
	before := max(m.discard, store.EndOf(m.index-1))
	want := testkit.ShowAll(m.model.State(), before)
	ok(m.t, m.model.State().Write(muts))
	var got string
	reader := make(chan struct{})
	go func() { // Readers do not wait for writes.
		defer close(reader)
		got = testkit.ShowAll(m.disk.State(), before)
	}()
	ok(m.t, m.disk.State().Write(muts))
	if <-reader; got != want {
		m.t.Fatalf("read at %d while writing after it:\n%.2000s\nwant\n%.2000s", before, got, want)
	}
}

// withNewer is a mutation and those of the same key that were written after it in
// the log, which a replay writes again.
func (m *machine) withNewer(mut store.Mutation) []store.Mutation {
	all := m.written[string(mut.Key)]
	at, again := slices.BinarySearchFunc(all, mut.TS, func(m store.Mutation, ts store.TS) int { return cmp.Compare(m.TS, ts) })
	if !again {
		all = slices.Insert(all, at, mut)
		m.written[string(mut.Key)] = all
	}
	return all[at:]
}

func (m *machine) hold() {
	ts := max(m.discard, m.randomTS())
	if ts.Index() >= m.commit() {
		return // Later writes may still belong to it, also of entries that replace others.
	}
	v, err := m.disk.State().Read(ts)
	ok(m.t, err)
	m.held = append(m.held, heldView{v, v.Scan(nil, nil, false), testkit.ShowAll(m.model.State(), ts)})
}

// compareHeld closes the views, which are to show what they showed.
func (m *machine) compareHeld() {
	m.t.Helper()
	for _, h := range m.held {
		if got := testkit.Show(h.view, nil, nil, false) + testkit.ShowEach(h.view); got != h.want {
			m.t.Fatalf("a view that was held:\n%.2000s\nwant\n%.2000s", got, h.want)
		}
		if got := testkit.ShowRest(h.it) + testkit.ShowEach(h.view); got != h.want {
			m.t.Fatalf("an iterator that was held:\n%.2000s\nwant\n%.2000s", got, h.want)
		}
		h.view.Close()
	}
	m.held = nil
}

// readLog asks for entries and terms that are there or not.
func (m *machine) readLog() {
	lo := m.rng.Uint64N(m.index + 3)
	hi, most := lo+1+m.rng.Uint64N(10), m.rng.Uint64N(20_000)
	m.same(fmt.Sprintf("entries %d..%d of %d bytes", lo, hi, most), func(n store.Node) string {
		term, err := n.Log().Term(lo)
		last, err2 := n.Log().LastIndex()
		ok(m.t, err2)
		var out strings.Builder
		fmt.Fprintln(&out, term, err)
		if hi > last+1 {
			return out.String() // Callers do not ask for it.
		}
		entries, err := n.Log().Entries(lo, hi, most)
		fmt.Fprintln(&out, err)
		for _, e := range entries {
			fmt.Fprintln(&out, e.GetIndex(), e.GetTerm(), len(e.GetData()))
		}
		return out.String()
	})
}

func (m *machine) append() {
	first := m.index + 1
	base := m.base()
	if back := m.rng.Uint64N(8); m.rng.IntN(4) == 0 && m.index > max(base, m.disk.Log().Checkpoint(), m.commit())+back {
		first -= back
		m.term++
	}
	b := store.Batch{}
	for i := range m.rng.Uint64N(12) {
		data := make([]byte, m.rng.IntN(5000))
		if m.rng.IntN(50) == 0 {
			data = make([]byte, 1200<<10)
		}
		b.Entries = append(b.Entries, entry(first+i, m.term+1, data))
		m.index = first + i
	}
	if m.rng.IntN(2) == 0 {
		commit := max(m.commit(), m.index-min(m.index, m.rng.Uint64N(20)))
		b.Hard = &raftpb.HardState{Term: new(m.term + 1), Vote: new(m.rng.Uint64N(4)), Commit: &commit}
	}
	m.both(func(n store.Node) error { return n.Log().Append(b) })
}

func (m *machine) base() uint64 {
	first, err := m.model.Log().FirstIndex()
	ok(m.t, err)
	return first - 1
}

func (m *machine) commit() uint64 {
	hard, _, err := m.model.Log().InitialState()
	ok(m.t, err)
	return hard.GetCommit()
}

func (m *machine) checkpoint() {
	m.both(func(n store.Node) error { return n.State().Sync() })
	b := store.Batch{Checkpoint: m.base() + m.rng.Uint64N(m.index-m.base()+1)}
	m.both(func(n store.Node) error { return n.Log().Append(b) })
}

func (m *machine) install() {
	ts := max(m.discard, m.randomTS())
	index := m.index + m.rng.Uint64N(5)
	snapshot := &raftpb.SnapshotMetadata{Index: &index, Term: new(m.term + 1), ConfState: &raftpb.ConfState{Voters: []uint64{index}}}
	// One's versions go to both.
	from := []store.Node{m.disk, m.model}[m.rng.IntN(2)]
	view, err := from.State().Read(ts)
	ok(m.t, err)
	var muts []store.Mutation
	ok(m.t, view.Versions(func(mut store.Mutation) error {
		mut.Key, mut.Value = slices.Clone(mut.Key), slices.Clone(mut.Value)
		muts = append(muts, mut)
		return nil
	}))
	view.Close()
	m.compareHeld()
	m.both(func(n store.Node) error {
		in, err := n.Receive()
		if err != nil {
			return err
		}
		for chunk := range slices.Chunk(muts, 1+m.rng.IntN(100)) {
			if err := in.Write(chunk); err != nil {
				return err
			}
		}
		if err := in.Finish(); err != nil || ts%3 == 0 {
			return errors.Join(err, in.Abort())
		}
		return n.Log().Append(store.Batch{Install: &store.Install{Snapshot: snapshot, State: in}})
	})
	if ts%3 != 0 {
		m.index = index
		m.disk.State().Discard(m.discard)
		m.model.State().Discard(m.discard)
	}
}

// restart closes the driver or leaves it as a kill would.
func (m *machine) restart() {
	dir := m.dir
	if m.rng.IntN(2) == 0 {
		ok(m.t, m.disk.State().Sync()) // what it has not synced, a kill may lose
		dir = testkit.Image(m.t, m.dir)
	}
	m.compareHeld() // after the kill, which finds the iterators open
	ok(m.t, m.disk.Close())
	m.dir = dir
	m.disk = open(m.t, tinyConfig(dir, m.rng))
	m.model = m.model.Restart()
	m.disk.State().Discard(m.discard)
	m.model.State().Discard(m.discard)
	m.compare()
}

func (m *machine) read() {
	ts := max(m.discard, m.randomTS())
	lower, upper := m.key(), m.key()
	reverse := m.rng.IntN(2) == 0
	key := m.key()
	ask := func(n store.Node) string {
		v, err := n.State().Read(ts)
		ok(m.t, err)
		defer v.Close()
		value, err := v.Get(key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			m.t.Fatal(err)
		}
		return fmt.Sprintf("%s %v\n%s", value, err != nil, testkit.Dump(m.t, v, lower, upper, reverse))
	}
	m.same(fmt.Sprintf("read at %d of %q..%q", ts, lower, upper), ask)
}

func (m *machine) same(what string, ask func(store.Node) string) {
	m.t.Helper()
	if want, got := ask(m.model), ask(m.disk); got != want {
		got, want = testkit.Differ(got, want)
		m.t.Fatalf("%s:\n%.2000s\nwant\n%.2000s", what, got, want)
	}
}

// compare asks for everything.
func (m *machine) compare() {
	m.t.Helper()
	testkit.CheckRuns(m.t, m.disk.state)
	m.same("log", func(n store.Node) string {
		log := n.Log()
		first, err := log.FirstIndex()
		ok(m.t, err)
		last, err := log.LastIndex()
		ok(m.t, err)
		term, err := log.Term(first - 1)
		ok(m.t, err)
		hard, conf, err := log.InitialState()
		ok(m.t, err)
		snapshot, err := log.Snapshot()
		ok(m.t, err)
		var out strings.Builder
		fmt.Fprintln(&out, first, last, term, log.Checkpoint(), hard.GetTerm(), hard.GetVote(), hard.GetCommit(), conf.GetVoters(), snapshot.GetMetadata().GetIndex())
		for lo := first; lo <= last; {
			got, err := log.Entries(lo, last+1, 100<<10)
			ok(m.t, err)
			for _, e := range got {
				fmt.Fprintln(&out, e.GetIndex(), e.GetTerm(), len(e.GetData()), proto.Size(e))
				lo++
			}
		}
		return out.String()
	})
	for _, ts := range []store.TS{max(1, m.discard), store.EndOf(m.index + 10)} {
		m.same(fmt.Sprintf("state at %d", ts), func(n store.Node) string {
			v, err := n.State().Read(ts)
			ok(m.t, err)
			defer v.Close()
			return testkit.Dump(m.t, v, nil, nil, false) + testkit.Dump(m.t, v, nil, nil, true) + testkit.ShowEach(v)
		})
	}
}
