package lsm

import (
	"slices"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/libs/core/store"
)

// rollBack removes all versions above ts. Replay would overwrite them only if it wrote the same keys
// as the program that left them, and another release may not.
//
// It rewrites only the tables that have such versions, and can be interrupted and repeated. The
// memtable must be empty, and nothing else may use the database.
func (c *compactor) rollBack(ts store.TS) (err error) {
	defer datadir.Guard(c.dir, &err)
	newer := func(t *table.Table) bool { return t.MaxVersion() > uint64(ts) }
	var jobs []*mergeJob
	// The order of level 0 decides between duplicates, and the output goes to its end. So the job
	// includes all later tables.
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
