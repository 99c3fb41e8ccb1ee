package lsm

import (
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// While level 0 is full, writes stall here and not inside Badger. Inside Badger they would hold the committer's lock, which the
// merge needs, and they would wait forever for a compactor that has failed.

// slowdownBytes is the unit of slowDown's delay. Each slowdownBytes of a write is delayed by n² microseconds, where n is the
// number of tables by which level 0 exceeds the threshold that starts a merge.
const slowdownBytes = 32 << 10

// slowDown delays a large write while merges lag, in order to avoid a stall. A stall would block all requests for a whole merge
// of level 0, which can take longer than a lease's TTL.
func (c *compactor) slowDown(bytes int) {
	if bytes < slowdownBytes {
		return
	}
	tables, trigger := len(badgerx.Tables(c.db, 0)), c.db.Opts().NumLevelZeroTables
	excess := max(tables-trigger, 0)
	delay := time.Duration(bytes/slowdownBytes*excess*excess) * time.Microsecond
	// Increase the delay as level 0 approaches a stall. The quadratic delay alone would still allow 6 MB/s, which is more than a
	// large store on a slow disk can merge.
	if room := max(c.stallTables()-tables, 1); room < trigger {
		delay = delay * time.Duration(trigger) / time.Duration(room)
	}
	if delay >= wait.PauseMin {
		c.sleep(min(delay, wait.PauseMax))
	}
}

// stallTables is the number of tables in level 0 at which writes stall.
func (c *compactor) stallTables() int { return 3 * (c.db.Opts().NumLevelZeroTables + 1) }

// hasRoom reports whether level 0 has fewer tables than its limit plus slack.
func (c *compactor) hasRoom(slack int) bool {
	return len(badgerx.Tables(c.db, 0)) < c.stallTables()+slack
}

// awaitRoom returns when level 0 has room or the compactor has exited.
func (c *compactor) awaitRoom() {
	c.progress.L.Lock()
	defer c.progress.L.Unlock()
	for first := true; !c.exited && !c.hasRoom(0); first = false {
		if first {
			c.logger.Warn("writes are stalled until tables have been merged: check the disk's speed and free space, and the CPU load", "dir", c.dir)
		}
		c.notify()
		c.progress.Wait()
	}
}

// wakeWriters wakes the writers that wait in awaitRoom. It is called after a merge, and when the compactor exits.
func (c *compactor) wakeWriters(exited bool) {
	c.progress.L.Lock()
	defer c.progress.L.Unlock()
	c.exited = c.exited || exited
	c.progress.Broadcast()
}
