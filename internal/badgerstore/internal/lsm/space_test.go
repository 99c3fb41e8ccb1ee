package lsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

const plenty = 4 << 30

// twoTables opens a state with two tables in level 0, on a disk whose free space is simulated.
func twoTables(t *testing.T, free func(string) (uint64, error)) *State {
	t.Helper()
	cfg := config(t.TempDir(), nil)
	cfg.Space.Free = free
	s := open(t, cfg)
	for ts := range store.TS(2) {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), TS: ts + 1}}))
		ok(t, s.flushSentinels())
	}
	return s
}

func tableFiles(t *testing.T, s *State) int {
	paths, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	ok(t, err)
	return len(paths)
}

// TestMergingNeedsSpace: a merge that lacks space aborts and leaves no files. A non-urgent one
// requires more space.
func TestMergingNeedsSpace(t *testing.T) {
	var left atomic.Uint64
	left.Store(plenty)
	s := twoTables(t, func(string) (uint64, error) { return left.Load(), nil })
	before := tableFiles(t, s)
	for _, c := range []struct{ left, keep uint64 }{{datadir.WorkBytes/2 - 1, 0}, {datadir.WorkBytes + mergeKeeps, mergeKeeps}} {
		left.Store(c.left)
		if err := s.pending.compactor.merge(0, c.keep); !errors.Is(err, datadir.ErrNoSpace) {
			t.Errorf("with %d MiB left, and %d to keep, a merge ended with %v", c.left>>20, c.keep>>20, err)
		}
		if now := tableFiles(t, s); now != before {
			t.Errorf("%d tables became %d", before, now)
		}
	}
	left.Store(datadir.WorkBytes / 2)
	ok(t, s.pending.compactor.merge(0, 0))
	if now := tableFiles(t, s); now != 1 {
		t.Errorf("%d tables are left", now)
	}
}

// TestWritesWaitForMerges: a write that finds the disk full during a merge continues after the merge.
func TestWritesWaitForMerges(t *testing.T) {
	const (
		before = iota
		summarizing
		merging
		full
	)
	var phase atomic.Int32
	var s *State
	begun, looked, goOn := make(chan struct{}), make(chan struct{}), make(chan struct{})
	s = twoTables(t, func(string) (uint64, error) {
		if phase.CompareAndSwap(merging, full) {
			close(begun)
			<-goOn
		} else if phase.Load() == full && tableFiles(t, s) > 1 {
			looked <- struct{}{}
			return 0, nil
		}
		phase.CompareAndSwap(summarizing, merging)
		return plenty, nil
	})
	phase.Store(summarizing)
	merged, synced := make(chan error, 1), make(chan error, 1)
	go func() { merged <- s.pending.compactor.merge(0, 0) }()
	<-begun
	go func() { synced <- s.Sync() }()
	for range 2 { // before and after the reserve is locked
		<-looked
	}
	close(goOn)
	ok(t, <-merged)
	ok(t, <-synced)
}

// TestMergingForWrites: a merge runs despite little space when writes are stalled.
func TestMergingForWrites(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.NewTables = 1
	cfg.Space.Free = func(string) (uint64, error) { return datadir.WorkBytes + mergeKeeps, nil }
	s := open(t, cfg)
	for range 12 {
		s.pending.compactor.notify()
		ok(t, s.flushSentinels())
	}
}

// TestReclaimWithoutSpace: repeated failures of Reclaim do not fill level 0.
func TestReclaimWithoutSpace(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 1 << 10, BlockBytes: 1 << 10, NewTables: 2}
	var s *State
	var most atomic.Int64 // how many table files fit on the disk
	cfg.Space.Free = func(string) (uint64, error) {
		if most := most.Load(); most > 0 && int64(tableFiles(t, s)) > most {
			return 0, nil
		}
		return datadir.WorkBytes + mergeKeeps, nil // too little for a non-urgent merge
	}
	s = open(t, cfg)
	most.Store(12)
	for n := range 30 {
		ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, n), TS: store.TS(n + 1), Value: make([]byte, 1<<10)}}))
		if n%10 == 9 {
			ok(t, s.Flush())
			ok(t, s.flushSentinels())
		}
	}
	s.Discard(30)
	for range 12 {
		if err := s.Reclaim(nil); !errors.Is(err, datadir.ErrNoSpace) {
			t.Fatalf("there was space: %v", err)
		}
	}
	ok(t, s.flushSentinels())
}

// TestMergeOutputCountsOnce: the space for a merge is set aside before it starts, so the tables that it writes do not lower the
// space that is left. After the merge, and after one that aborts, only the files count.
func TestMergeOutputCountsOnce(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 1 << 10, BlockBytes: 1 << 10}
	tableBytes := func() (bytes uint64) {
		paths, _ := filepath.Glob(filepath.Join(cfg.Dir, "*.sst"))
		for _, path := range paths {
			if info, err := os.Stat(path); err == nil {
				bytes += uint64(info.Size())
			}
		}
		return bytes
	}
	var most atomic.Uint64 // the disk is full once the tables are larger
	most.Store(plenty)
	cfg.Space.Free = func(string) (uint64, error) {
		if tableBytes() > most.Load() {
			return 0, nil
		}
		return 2*plenty - tableBytes(), nil
	}
	s := open(t, cfg)
	for n := range 30 {
		ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, n), TS: store.TS(n + 1), Value: make([]byte, 1<<10)}}))
	}
	ok(t, s.Flush())
	ok(t, s.flushSentinels())
	wantLeft := func(when string, used uint64) {
		t.Helper()
		const mergeBytes = 1 << 20
		want := 2*plenty - used - mergeBytes - 2*datadir.WorkBytes
		for _, measure := range []func(uint64) (uint64, error){cfg.Space.Left, cfg.Space.Available} {
			if left, err := measure(mergeBytes); err != nil || left != want {
				t.Errorf("%s, %d bytes are left instead of %d: %v", when, left, want, err)
			}
		}
	}

	c, before, output := s.pending.compactor, tableBytes(), cfg.Space.NewMergeOutput()
	made, err := c.rewrite(pickMerge(s.db, 0, oldestTable), 0, output, noPause)
	if err != nil || tableBytes() <= before {
		t.Fatalf("the merge has written nothing: %v", err)
	}
	wantLeft("during a merge", before)
	c.index.RemoveTables(made...)
	output.End()
	ok(t, sstable.Release(made))

	most.Store(before)
	if err := c.merge(0, 0); !errors.Is(err, datadir.ErrNoSpace) {
		t.Fatalf("there was space: %v", err)
	}
	most.Store(plenty)
	wantLeft("after an aborted merge", before)
	ok(t, c.merge(0, 0))
	wantLeft("after a merge", tableBytes())
}
