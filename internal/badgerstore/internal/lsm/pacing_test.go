package lsm

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/background"
)

// A flush pauses after each slice, and every write stays readable meanwhile.
func TestFlushPauses(t *testing.T) {
	const keys = 4*flushSlice + 1
	for _, readyBytes := range []int{1, defaultReadyBytes} {
		cfg := config(t.TempDir(), nil)
		cfg.ReadyBytes = readyBytes
		s := open(t, cfg)
		for i := range keys {
			ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, i), Value: fmt.Append(nil, -i), TS: 10}}))
		}
		check := func() {
			if got := scanned(t, s, 10, nil, nil, false, func() {}); len(got) != keys {
				t.Errorf("%d of %d keys", len(got), keys)
			}
		}
		pauses := 0
		ok(t, s.pending.flushLocked(s.db, func() { pauses++; check() }))
		check()
		if pauses != keys/flushSlice {
			t.Errorf("%d pauses, want %d", pauses, keys/flushSlice)
		}
	}
}

func TestFullBufferEndsThePauses(t *testing.T) {
	p := open(t, config(t.TempDir(), nil)).pending
	for ts, full := store.TS(10), false; !full; ts++ {
		if got := p.checkpointShare(); got != background.Quarter {
			t.Fatalf("a share of %v with %d bytes", got, p.held())
		}
		full, _, _ = p.add([]store.Mutation{{Key: []byte("k"), Value: make([]byte, handOverBytes/16), TS: ts}})
	}
	if p.checkpointShare() != background.Full {
		t.Error("a full buffer waits for a paced flush")
	}
}

func TestMergeShareRisesWithLevel0(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape, cfg.Budget = Shape{NewTables: 4, ReadyBytes: 1}, new(background.Budget)
	s := open(t, cfg)
	c := s.pending.compactor
	c.mu.Lock() // no merge begins
	defer c.mu.Unlock()
	expect := func(when string, want background.Share) {
		if got := c.mergeShare(); got != want {
			t.Errorf("%s: a share of %v, want %v", when, got, want)
		}
	}
	cfg.Budget.SpaceShort.Store(true)
	expect("while space is short", background.Half)
	cfg.Budget.SpaceShort.Store(false)
	c.space.Merges.Lock()
	expect("while a write waits for space", background.Full)
	c.space.Merges.Unlock()
	for len(allTables(s.db)) < 6 {
		expect(fmt.Sprint(len(allTables(s.db)), " tables"), max(background.Least, background.Half*background.Share(len(allTables(s.db))-4)))
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), TS: store.TS(len(allTables(s.db)) + 2)}}))
		ok(t, s.Flush())
	}
	expect("6 tables", background.Full)
}

// A merge asks the budget, and leaves no replaced table on the disk.
func TestMergeUsesTheBudget(t *testing.T) {
	var asked atomic.Bool
	cfg := config(t.TempDir(), nil)
	cfg.Shape, cfg.Budget = Shape{ReadyBytes: 1}, new(background.Budget)
	cfg.Budget.Delay.Store(new(func() time.Duration { asked.Store(true); return 0 }))
	s := open(t, cfg)
	for n := range DefaultNewTables / 2 {
		for i := range 5000 {
			ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, i), Value: make([]byte, 100), TS: store.TS(n + 2)}}))
		}
		ok(t, s.Flush())
	}
	ok(t, s.pending.compactor.merge(0, 0))
	files, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	ok(t, err)
	if !asked.Load() || len(files) != len(allTables(s.db)) {
		t.Errorf("asked: %v; %d files for %d tables", asked.Load(), len(files), len(allTables(s.db)))
	}
}
