package lsm

import (
	"time"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/badgerx"
)

// pause is called after work on one table of a job, which began at that time.
//
// A merge at full speed takes two processors and the disk from requests for seconds, and all nodes
// reach it at about the same time. So it pauses after each table, unless writes would come to wait for it.
func (c *compactor) pause(job *mergeJob, began time.Time) {
	if job.throttled && !c.urgent() {
		c.sleep(wait.Unhurried.After(time.Since(began)))
	}
}

// holdFiles keeps tables from being deleted all at once, and while flushes wait. release deletes the replaced ones.
func (c *compactor) holdFiles(job *mergeJob, tables []*table.Table) (release func()) {
	for _, t := range tables {
		t.IncrRef()
	}
	return func() {
		c.wakeWriters(false)
		for _, t := range tables {
			began := time.Now()
			if err := t.DecrRef(); err != nil {
				c.logger.Warn("a merged table stays on disk until the next start", "dir", c.dir, "err", err)
			}
			c.pause(job, began)
		}
	}
}

// urgent reports whether merges must run at full speed.
func (c *compactor) urgent() bool {
	if !c.space.Merges.TryRLock() { // a write waits for disk space
		return true
	}
	c.space.Merges.RUnlock()
	return c.stopped() || c.hasBacklog()
}

// hasBacklog reports whether level 0 has grown well beyond the size at which its merge is due.
func (c *compactor) hasBacklog() bool {
	return len(badgerx.Tables(c.db, 0)) > c.db.Opts().NumLevelZeroTables*5/4
}
