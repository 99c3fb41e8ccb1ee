package lsm

import (
	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// sentinelKeys sort before and after all other keys. A table that contains both keys overlaps every other table, so a merge of
// that table includes all the others.
var sentinelKeys = [2][]byte{{statePrefix - 1}, {markKey[0] + 1}}

// flushSentinels turns the memtable into a table that contains both sentinel keys.
func (s *State) flushSentinels() error {
	if err := s.pending.space.Require(datadir.WorkBytes); err != nil {
		return err
	}
	for _, key := range sentinelKeys {
		if err := s.pending.committer.write(func() error { return writeSentinel(s.db, key) }); err != nil {
			return err
		}
	}
	return s.pending.rotateMemtable()
}

// rotateMemtable starts a new memtable, and returns when the previous one is a table.
func (p *pending) rotateMemtable() error {
	p.compactor.awaitRoom()
	if err := p.committer.write(func() error {
		badgerx.MarkMemtableFull(p.committer.db)
		return writeSentinel(p.committer.db, sentinelKeys[0])
	}); err != nil {
		return err
	}
	return p.committer.flushed()
}

// writeSentinel writes a sentinel key. It always uses the same version, so that sentinels do not accumulate.
func writeSentinel(db *badger.DB, key []byte) error {
	batch := db.NewManagedWriteBatch()
	defer batch.Cancel()
	if err := batch.SetEntryAt(&badger.Entry{Key: key}, overlapTS); err != nil {
		return err
	}
	return batch.Flush()
}
