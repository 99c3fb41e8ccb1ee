package lsm

import (
	"slices"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/store"
)

// rollBack removes all versions above ts. Replaying the log would overwrite those versions only if it wrote exactly the same keys
// again, and a different release may write different keys.
//
// rollBack rewrites only the tables that have versions above ts, and can be interrupted and repeated. The memtable must be empty,
// and nothing else may use the database.
func (c *compactor) rollBack(ts store.TS) (err error) {
	defer datadir.Guard(c.dir, &err)
	newer := func(t *table.Table) bool { return t.MaxVersion() > uint64(ts) }
	var jobs []*mergeJob
	// In level 0, the later table wins if two have the same version, and a merge's output is added last. To keep that order, the
	// job includes all tables after the first affected one.
	level0 := badgerx.Tables(c.db, 0)
	if first := slices.IndexFunc(level0, newer); first >= 0 {
		slices.Reverse(level0[first:]) // the iterator needs the newest first
		jobs = append(jobs, &mergeJob{upper: level0[first:]})
	}
	for level := 1; level < len(c.db.Levels()); level++ {
		for _, t := range badgerx.Tables(c.db, level) {
			if newer(t) {
				jobs = append(jobs, &mergeJob{from: level, to: level, lower: []*table.Table{t}})
			}
		}
	}
	for _, job := range jobs {
		job.dropFrom = uint64(ts) + 1
		if err := c.runJob(job, 0); err != nil {
			return err
		}
	}
	return nil
}
