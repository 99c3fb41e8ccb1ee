package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/snapshot"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// modelNode is a replica of TestModel.
type modelNode struct {
	r         *modelRun
	name, dir string
	store     *badgerstore.Store
	state     *flakyState
	written   []store.Mutation // since applyFirst began
	m         *Machine
	timers    timers // as the machine has told them
}

// observedState notes what is written.
type observedState struct {
	store.State
	written *[]store.Mutation
}

func (s observedState) Write(muts []store.Mutation) error {
	*s.written = append(*s.written, muts...)
	return s.State.Write(muts)
}

func snapshotAt(index uint64) *raftpb.SnapshotMetadata {
	return &raftpb.SnapshotMetadata{Index: &index, Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
}

// newNode returns a node with an empty store, and without a machine.
func (r *modelRun) newNode(name string) *modelNode {
	n := &modelNode{r: r, name: name, dir: r.t.TempDir()}
	n.open()
	r.t.Cleanup(func() { n.store.Close() })
	return n
}

// open opens the store with small tables and blocks, and a key index with collisions.
func (n *modelNode) open() {
	g := n.r.generator
	cfg := badgerstore.Config{Dir: n.dir, Identity: badgerstore.Identity{ClusterID: 1, NodeID: 1, Name: n.name}, Bootstrap: snapshotAt(n.r.base), ScanOnly: ScanOnly, Head: Head, RollBack: true}
	// The store has these settings for tests only, and does not export them.
	field := reflect.ValueOf(&cfg).Elem().FieldByName("tune").FieldByName("state")
	shape := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
	shape.FieldByName("BaseTableBytes").SetInt(1 << 20)
	shape.FieldByName("BlockBytes").SetInt(oneOf[int64](g, 1<<10, 16<<10))
	shape.FieldByName("NewTables").SetInt(oneOf[int64](g, 1, 5))
	shape.FieldByName("ReadyBytes").SetInt(1 << (13 + g.IntN(8)))
	shape.FieldByName("HashMask").SetUint(oneOf(g, 0, 1|g.Uint64()&g.Uint64()&g.Uint64()))
	shape.FieldByName("LongScanBytes").SetInt(oneOf[int64](g, 1, 4<<10, 0))
	var err error
	n.store, err = badgerstore.Open(cfg)
	must(n.r.t, err)
}

// someLimits draws those limits anew that may differ between nodes and between releases.
func (r *modelRun) someLimits() limits {
	g, l := r.generator, r.limits
	l.events, l.queueBytes, l.batchRowBytes = oneOf(g, 7, 200), oneOf(g, 0, lockqueue.PlaceBytes, queueBytesMax), oneOf(g, 100, batchRowBytesMax)
	l.segmentKeys, l.tombstoneKeys, l.prefetchKeys, l.prefetchAfter = 4+g.IntN(20), 4+g.IntN(20), 2, g.IntN(3)
	l.changeBytes = oneOf(g, 1, 30+g.IntN(300), stored.RecordBytes)
	l.spillBytes, l.dedup.IndexBytes = oneOf(g, 0, 0, 500, spillBytes), oneOf(g, 0, 200, replyIndexBytes)
	l.sampledLeaseKeys = oneOf(g, 0, sampledLeaseKeys)
	l.live = randomLiveLimits(g.Rand)
	return l
}

// start opens the machine at the checkpoint.
func (n *modelNode) start() {
	n.forgetPast()
	var err error
	n.state = &flakyState{State: observedState{n.store.State(), &n.written}}
	n.m, err = open(n.state, n.store.Log().Checkpoint(), n.r.someLimits())
	must(n.r.t, err)
	n.r.tell("  %s starts at entry %d", n.name, n.index())
	n.timers = scanTimers(n.r.t, n.m.Published())
	n.discard()
}

// forgetPast ends the reading of an earlier state, which may be about to go.
func (n *modelNode) forgetPast() {
	if p := n.r.past; p != nil && p.p.m == n.m {
		n.r.past = nil
	}
}

func (n *modelNode) index() uint64 { return n.m.Published().Index }

// entries returns copies of the entries after the applied one, up to an index.
func (n *modelNode) entries(through uint64) (entries []Entry) {
	for _, e := range n.r.log[n.index()-n.r.base : min(through, n.r.last())-n.r.base] {
		entries = append(entries, Entry{Index: e.Index, Term: e.Term, Time: e.Time})
		for _, c := range e.Commands {
			entries[len(entries)-1].Commands = append(entries[len(entries)-1].Commands, proto.CloneOf(c))
		}
	}
	return entries
}

// applyFirst applies the newest entry, and notes what the others must make of it.
func (n *modelNode) applyFirst() *Applied {
	n.written = nil
	applied, err := n.m.Apply(n.entries(n.r.last()))
	must(n.r.t, err)
	e := &n.r.log[len(n.r.log)-1]
	e.results, e.digest = applied.Results[0], n.m.Published().Digest
	return applied
}

// apply applies entries in one call, while the state before them is being read.
func (n *modelNode) apply(through uint64) {
	r, before, entries := n.r, n.m.Published(), n.entries(through)
	if len(entries) == 0 {
		return
	}
	r.tell("  %s applies entries %d to %d", n.name, before.Index+1, before.Index+uint64(len(entries)))
	read := make(chan struct{})
	go func() {
		defer close(read)
		ask := &kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
		want, _ := r.model.rangeOf(ask, r.model.states[before.Revision], before.Revision, 0)
		if got, err := before.Range(ask); err != nil || !proto.Equal(got, want) {
			r.t.Errorf("as of entry %d, while later ones are applied:\n got %.3000v %v\nwant %.3000v", before.Index, got, err, want)
		}
	}()
	applied, err := n.m.Apply(entries)
	<-read
	must(r.t, err)
	for i, e := range entries {
		first := r.log[e.Index-r.base-1]
		if !slices.EqualFunc(applied.Results[i], first.results, func(a, b Result) bool { return a.Omitted == b.Omitted && resultFits(a, b) }) {
			r.t.Fatalf("entry %d has the results\n%.2000s\nand first had\n%.2000s", e.Index, fmt.Sprint(applied.Results[i]), fmt.Sprint(first.results))
		}
		if digest, err := n.m.Published().DigestAt(e.Index); err != nil || digest != first.digest {
			r.t.Fatalf("entry %d has another digest than at first: %v", e.Index, err)
		}
	}
	n.checkApplied(before, applied)
}

// checkApplied compares the events and timers that Apply has reported.
func (n *modelNode) checkApplied(before *Published, applied *Applied) {
	m, p := n.r.model, n.m.Published()
	if want := withoutPrev(slices.Concat(m.events[before.Revision+1 : p.Revision+1]...)); !sameEvents(applied.Events, want) {
		n.r.t.Fatalf("up to entry %d, the events are\n%.300v\nwant\n%.300v", p.Index, applied.Events, want)
	}
	n.timers.follow(applied)
	if p.Index == n.r.last() && !n.timers.same(timersOf(m, m.current())) {
		n.r.t.Fatalf("up to entry %d, the timers are %v, want %v", p.Index, n.timers, timersOf(m, m.current()))
	}
}

// catchUp applies the rest of the log, and reads everything.
func (n *modelNode) catchUp() {
	for n.index() < n.r.last() {
		n.apply(n.index() + 1 + n.r.Uint64N(30))
	}
	reader := n.r.reader(n)
	reader.observe()
	reader.readHistory()
	reader.readAll()
}

func (n *modelNode) checkpoint() {
	n.r.tell("  %s at entry %d", n.name, n.index())
	must(n.r.t, n.store.State().Sync())
	last, err := n.store.Log().LastIndex()
	must(n.r.t, err)
	b := store.Batch{Checkpoint: n.index()}
	for index := last + 1; index <= n.index(); index++ {
		b.Entries = append(b.Entries, &raftpb.Entry{Index: &index, Term: new(uint64(1))})
	}
	must(n.r.t, n.store.Log().Append(b))
	n.discard()
}

// discard lets the store drop what is compacted. The applied entry must be the checkpoint.
func (n *modelNode) discard() {
	ts := n.m.Published().DiscardTS
	if p := n.r.past; p != nil && ts > p.p.DiscardTS {
		n.forgetPast()
	}
	n.store.State().Discard(ts)
}

func (n *modelNode) trim() {
	_, err := n.m.Trim(n.r.IntN(50))
	must(n.r.t, err)
}

func (n *modelNode) defragment() {
	n.checkpoint()
	must(n.r.t, n.store.Reclaim(nil))
}

func (n *modelNode) rebuildIndex() {
	must(n.r.t, n.store.State().(interface{ RebuildIndex() error }).RebuildIndex())
}

// crash leaves the store with writes after its checkpoint, perhaps with half of the last one.
func (n *modelNode) crash() {
	if entries := n.entries(n.index() + 5); len(entries) > 0 {
		n.state.fail = true
		if _, err := n.m.Apply(entries); err == nil {
			n.r.t.Fatal("a failed write was not reported")
		}
	}
	must(n.r.t, n.store.Close())
	n.open()
	n.start()
}

// install replaces the state with a snapshot of another node's.
func (n *modelNode) install(from *modelNode) {
	t := n.r.t
	view, err := from.store.State().Read(store.EndOf(from.index()))
	must(t, err)
	defer view.Close()
	var wire bytes.Buffer
	must(t, snapshot.Write(&wire, view, snapshotAt(from.index())))
	in, err := n.store.Receive()
	must(t, err)
	meta, err := snapshot.Read(&wire, in)
	must(t, errors.Join(err, in.Finish()))
	must(t, n.store.Log().Append(store.Batch{Install: &store.Install{Snapshot: meta, State: in}}))
	n.start()
	n.catchUp()
}

// rows counts the live state keys that begin with prefix.
func (n *modelNode) rows(prefix byte) int {
	return (&fixture{Machine: n.m, t: n.r.t}).stateKeys(prefix)
}
