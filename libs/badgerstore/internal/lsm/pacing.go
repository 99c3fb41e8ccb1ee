package lsm

import (
	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/badgerx"
)

// flushSlice is the number of writes after which a checkpoint's flush may pause.
const flushSlice = 128

func noPause() {}

// checkpointShare is the floor of a checkpoint's flush, which physical compactions wait for. It is Full once
// the next flush waits too.
func (p *pending) checkpointShare() background.Share {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.flushes.Load() > 0 || p.full() {
		return background.Full
	}
	return background.Quarter
}

// mergeShare is the floor of every merge, also of Reclaim's, because each keeps level 0 from being merged. It rises
// from when that merge is due, and is Full at half as many tables more, before slowDown delays writes by much.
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
