//go:build linux && (amd64 || arm64)

package badgerstore

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
)

// workload is a sequence of what a node does with its store. The state at each log index is known in
// advance, so it can be checked wherever a fault interrupts the sequence.
type workload struct {
	steps   []string
	entries [][]store.Mutation // by log index
	model   *memstore.Store    // with all entries applied
}

func newWorkload(t *testing.T, rng *rand.Rand) *workload {
	t.Helper()
	// "few" writes go through the memtable, "many" become a table.
	shuffled := strings.Fields("few few many iterate iterate release checkpoint checkpoint reclaim install restart")
	rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	w := &workload{
		steps:   append(strings.Fields("open fill few checkpoint iterate many checkpoint merge"), shuffled...),
		entries: make([][]store.Mutation, 2),
		model:   memstore.New(storetest.Bootstrap()),
	}
	for _, step := range w.steps {
		var muts []store.Mutation
		for _, n := range rng.Perm(testkit.Keys)[:map[string]int{"fill": testkit.Keys, "few": testkit.Keys / 5, "many": testkit.Keys}[step]] {
			m := store.Mutation{Key: testkit.KeyNumber(n), TS: store.At(uint64(len(w.entries)), 0), Delete: step != "fill" && rng.IntN(2) == 0}
			if !m.Delete {
				m.Value = bytes.Repeat([]byte{'a' + byte(len(w.entries))}, 50)
			}
			muts = append(muts, m)
		}
		if len(muts) > 0 {
			slices.SortFunc(muts, func(a, b store.Mutation) int { return bytes.Compare(a.Key, b.Key) })
			w.entries = append(w.entries, muts)
			ok(t, w.model.State().Write(muts))
		}
	}
	return w
}

func workloadConfig(dir string) Config {
	cfg := config(dir, nil)
	cfg.tune.segmentBytes = 8 << 10
	cfg.tune.state = lsm.Shape{BaseTableBytes: 2 << 10, BaseLevelBytes: 4 << 10, BlockBytes: 512, NewTables: 4, ReadyBytes: 1 << 10}
	return cfg
}

// execution is one run of a workload. It continues after errors: whatever the store acknowledges
// then must be durable, too.
type execution struct {
	*workload
	dir       string
	s         *Store // nil while it is closed
	iterators []store.Iterator
	applied   uint64
	// last and checkpoint are the log indexes that the store has acknowledged.
	last, checkpoint atomic.Uint64
}

func (e *execution) do(step string) (err error) {
	switch step {
	case "open":
		e.s, err = Open(workloadConfig(e.dir))
	case "fill":
		return e.apply(e.fill)
	case "few", "many":
		return e.apply(e.s.State().Write)
	case "checkpoint":
		return e.sync()
	case "iterate":
		return e.iterate()
	case "release":
		for _, it := range e.iterators {
			it.Close()
		}
	case "merge":
		return e.s.state.MergeDown(func(merge func() error) error { return merge() })
	case "reclaim":
		return e.s.Reclaim(nil)
	case "install":
		return e.install()
	case "restart":
		err = errors.Join(e.s.State().Sync(), e.s.Close())
		e.s = nil
		if err == nil {
			return e.do("open")
		}
	}
	return err
}

func (e *execution) apply(write func([]store.Mutation) error) error {
	index := max(e.last.Load(), 1) + 1
	if err := e.s.Log().Append(store.Batch{Entries: []*raftpb.Entry{entry(index, 1, make([]byte, 2<<10))}}); err != nil {
		return err
	}
	e.last.Store(index)
	if err := write(e.entries[index]); err != nil {
		return err
	}
	e.applied = index
	return nil
}

func (e *execution) fill(muts []store.Mutation) error {
	f, err := e.s.Fill()
	if err != nil {
		return err
	}
	return errors.Join(f.Write(muts), f.Close())
}

func (e *execution) sync() error {
	if err := e.s.State().Sync(); err != nil {
		return err
	}
	if err := e.s.Log().Append(store.Batch{Checkpoint: e.applied}); err != nil {
		return err
	}
	e.checkpoint.Store(e.applied)
	e.s.State().Discard(store.EndOf(e.applied))
	return e.s.Log().Truncate(e.applied)
}

// iterate leaves an iterator open. It reads in the future, so that it does not hold back Discard.
func (e *execution) iterate() error {
	view, err := e.s.State().Read(store.EndOf(uint64(len(e.entries))))
	if err != nil {
		return err
	}
	it := view.Scan(nil, nil, false)
	e.iterators = append(e.iterators, it)
	return it.Err()
}

func (e *execution) install() error {
	in, err := e.s.Receive()
	if err != nil {
		return err
	}
	index := max(e.last.Load(), 1)
	if err := errors.Join(in.Write(slices.Concat(e.entries[:index+1]...)), in.Finish()); err != nil {
		return errors.Join(err, in.Abort())
	}
	snapshot := storetest.Bootstrap()
	snapshot.Index = &index
	if err := e.s.Log().Append(store.Batch{Install: &store.Install{Snapshot: snapshot, State: in}}); err != nil {
		return err
	}
	e.applied = index
	e.checkpoint.Store(index)
	return nil
}

// checkReads accepts a refusal, but neither a wrong answer nor a report of corruption.
func (e *execution) checkReads(t *testing.T) {
	t.Helper()
	if got := testkit.ShowAll(e.s.State(), store.EndOf(e.applied)); !strings.Contains(got, ErrFailed.Error()) {
		e.compare(t, got, e.applied)
	}
}

func (w *workload) compare(t *testing.T, got string, index uint64) {
	t.Helper()
	if got, want := testkit.Differ(got, testkit.ShowAll(w.model.State(), store.EndOf(index))); got != want {
		t.Fatalf("state at index %d:\n%.300s\nwant\n%.300s", index, got, want)
	}
}

// checkRecovery restarts on dir as a node does, and looks for everything that was acknowledged.
func (w *workload) checkRecovery(t *testing.T, dir string, wantLast, wantCheckpoint uint64) {
	t.Helper()
	s := open(t, workloadConfig(dir))
	last, err := s.Log().LastIndex()
	ok(t, err)
	checkpoint := s.Log().Checkpoint()
	if last < wantLast || checkpoint < wantCheckpoint {
		t.Fatalf("last index %d and checkpoint %d, acknowledged %d and %d", last, checkpoint, wantLast, wantCheckpoint)
	}
	w.compare(t, testkit.ShowAll(s.State(), store.EndOf(checkpoint)), checkpoint)
	ok(t, s.State().Write(slices.Concat(w.entries[checkpoint+1:last+1]...)))
	ok(t, s.State().Sync())
	s.State().Discard(store.EndOf(last))
	merge(t, s)
	w.compare(t, testkit.ShowAll(s.State(), store.EndOf(last)), last)
	ok(t, s.Close())
}
