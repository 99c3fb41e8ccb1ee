package badgerstore

import "github.com/dgraph-io/badger/v4"

// fillers are keys before and behind all others: a table with both overlaps every
// other one, so that a merge takes them all.
var fillers = [2][]byte{{statePrefix - 1}, {markKey[0] + 1}}

// flush has Badger make a table of its memtable that overlaps all others.
func (s *state) flush() error {
	if err := s.pending.space.demand(workBytes); err != nil {
		return err
	}
	for _, key := range fillers {
		if err := s.pending.committer.write(func() error { return fill(s.db, &badger.Entry{Key: key}) }); err != nil {
			return err
		}
	}
	return s.pending.retire()
}

// fill writes one version of a filler, always the same.
func fill(db *badger.DB, e *badger.Entry) error {
	batch := db.NewManagedWriteBatch()
	defer batch.Cancel()
	if err := batch.SetEntryAt(e, overlapTS); err != nil {
		return err
	}
	return batch.Flush()
}
