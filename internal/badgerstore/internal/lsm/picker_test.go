package lsm

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// A level holds old overwrites from all over the key space, and newer keys that overlap nothing.
func TestBacklogPicksTheCheapestMerge(t *testing.T) {
	const keys, level = 2000, 5
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 32 << 10, BaseLevelBytes: 256 << 10, BlockBytes: 4 << 10, NewTables: 4, ReadyBytes: 1}
	s := open(t, cfg)
	c := s.pending.compactor
	c.mu.Lock() // no background merges
	defer c.mu.Unlock()
	ts := store.TS(1)
	write := func(first, end, step int) {
		ts++
		var muts []store.Mutation
		for i := first; i < end; i += step {
			muts = append(muts, store.Mutation{Key: fmt.Appendf(nil, "%05d", i), Value: make([]byte, 500), TS: ts})
		}
		ok(t, s.Write(muts))
		ok(t, s.Flush())
	}
	mergeLevel0 := func() { ok(t, c.runJob(pickMerge(s.db, 0, oldestTable), 0)) }
	write(0, keys, 1)
	mergeLevel0()
	write(0, keys, 100)
	mergeLevel0()
	write(keys, keys+200, 1)
	mergeLevel0()

	if job := pickMerge(s.db, level, c.picker()); len(job.lower) < 2 {
		t.Errorf("without a backlog, the merge rewrites %d tables; want those with the overwritten keys", len(job.lower))
	}
	for !c.hasBacklog() {
		write(0, 1, 1)
	}
	if job := pickMerge(s.db, level, c.picker()); len(job.lower) > 0 {
		t.Errorf("with a backlog, the merge rewrites %d tables; want none", len(job.lower))
	}
}
