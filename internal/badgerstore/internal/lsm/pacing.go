package lsm

import (
	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/system/background"
)

// flushSlice is the number of writes after which a checkpoint's flush may pause.
const flushSlice = 128

func noPause() {}

// checkpointShare returns the minimum share of time that the budget for background work must give to a checkpoint's flush of the
// write buffer. The share is normally a quarter, because physical compactions wait for checkpoints. It is background.Full once
// another flush is waiting, or the write buffer is full again.
func (p *pending) checkpointShare() background.Share {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.flushes.Load() > 0 || p.full() {
		return background.Full
	}
	return background.Quarter
}

// mergeShare returns the minimum share of time that the budget for background work must give to a merge of tables. The share
// starts to rise when level 0 has enough tables to be due for a merge. It reaches background.Full at 1.5 times that number of
// tables, before slowDown delays writes by much. The share applies to every merge, including those of Reclaim, because any
// running merge delays the merge of level 0.
func (c *compactor) mergeShare() background.Share {
	if c.stopped() || !c.space.Merges.TryRLock() { // a write waits for disk space
		return background.Full
	}
	c.space.Merges.RUnlock()
	due := c.db.Opts().NumLevelZeroTables
	backlog := background.Share(2*(len(badgerx.Tables(c.db, 0))-due)) / background.Share(due)
	if c.budget.SpaceShort.Load() {
		return max(backlog, background.Half)
	}
	return max(backlog, background.Least)
}
