package lsm

import (
	"bytes"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Discarded versions are dropped only when their table is merged, which never happens to a key range
// without writes. So Reclaim writes tombstones that overlap all tables, and merges them down level
// by level in small steps.
//
// Reclaim's tombstones have the version overlapTS, which is below all versions from the Raft log. So they hide nothing. They are
// dropped in the last level.
const overlapTS = 1

const (
	overlapTables = 32 // how many tables get a tombstone in one step of Reclaim
	attemptTables = 4  // upper bound of the level-0 tables that are added during one Reclaim
)

// Reclaimed returns the timestamp up to which the last completed Reclaim dropped old versions (done), and the timestamp up to
// which a new Reclaim could drop them (possible).
func (s *State) Reclaimed() (done, possible store.TS) {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	return s.reclaimed, s.floor()
}

// Reclaim frees the disk space of discarded versions. It calls pause, unless nil, after each step.
func (s *State) Reclaim(pause func(took time.Duration) error) error {
	s.reclaiming.Lock()
	defer s.reclaiming.Unlock()
	done, floor := s.Reclaimed()
	if floor <= done {
		return nil
	}
	tables, err := s.Tables()
	if err != nil {
		return err
	}
	s.reclaimWork.Store(newReclaimWork(tables))
	defer s.reclaimWork.Store(nil)
	step := func(do func() error) error {
		began := time.Now()
		if err := s.inBackground(do); err != nil || pause == nil {
			return err
		}
		return pause(time.Since(began))
	}
	// Each run of Reclaim adds tables to level 0, so make room for them first.
	if !s.pending.compactor.hasRoom(1 - attemptTables) {
		if err := step(func() error { return s.pending.compactor.merge(0, 0) }); err != nil {
			return err
		}
	}
	uncovered, err := s.uncovered()
	if err != nil {
		return err
	}
	for tables := range slices.Chunk(uncovered, overlapTables) {
		if err := step(func() error { return s.overlap(tables) }); err != nil {
			return err
		}
	}
	if err := step(s.flushSentinels); err != nil {
		return err
	}
	if err := s.MergeDown(step); err != nil {
		return err
	}
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	s.reclaimed = floor
	return nil
}

// reclaimWork describes the tables that existed when a Reclaim began, all of which it rewrites: their highest id and their total
// size.
type reclaimWork struct{ lastID, bytes uint64 }

func newReclaimWork(tables []badger.TableInfo) *reclaimWork {
	w := &reclaimWork{}
	for _, t := range tables {
		w.lastID, w.bytes = max(w.lastID, t.ID), w.bytes+uint64(t.OnDiskSize)
	}
	return w
}

// ReclaimProgress returns how many bytes of tables a running Reclaim has rewritten, and how many it must rewrite in total. Both
// are 0 if no Reclaim is running.
func (s *State) ReclaimProgress() (done, total uint64) {
	w := s.reclaimWork.Load()
	tables, err := s.Tables()
	if w == nil || err != nil {
		return 0, 0
	}
	done = w.bytes
	for _, t := range tables {
		if t.ID <= w.lastID {
			done -= min(done, uint64(t.OnDiskSize))
		}
	}
	return done, w.bytes
}

// inBackground runs a long operation and returns its result. Close waits for it, up to a timeout.
func (s *State) inBackground(do func() error) error {
	s.open.RLock()
	if err := s.writable(); err != nil {
		s.open.RUnlock()
		return err
	}
	done := make(chan error, 1)
	s.background.Go(func() {
		var err error
		defer func() { done <- err }()
		defer datadir.Guard(s.dir, &err)
		err = do()
	})
	s.open.RUnlock()
	err := <-done
	if datadir.IsFatal(err) {
		return s.fail(err)
	}
	return err
}

// uncovered returns the tables that Reclaim must overlap with a tombstone, because no merge would include them otherwise. These
// are the tables of the last level, unless level 0 is merged directly into that level.
func (s *State) uncovered() ([]badger.TableInfo, error) {
	levels := s.db.Levels()
	last := len(levels) - 1
	if levels[last].IsBaseLevel {
		return nil, nil // the table from flushSentinels overlaps all tables of the last level
	}
	tables, err := s.Tables()
	return slices.DeleteFunc(tables, func(t badger.TableInfo) bool { return t.Level < last }), err
}

// overlap writes a tombstone for the first key of each table, so that merging the tombstones down rewrites those tables.
func (s *State) overlap(tables []badger.TableInfo) error {
	if err := s.pending.space.Require(datadir.WorkBytes); err != nil {
		return err
	}
	return s.pending.committer.write(func() error {
		batch := s.db.NewManagedWriteBatch()
		defer batch.Cancel()
		for _, t := range tables {
			if err := batch.DeleteAt(bytes.Clone(y.ParseKey(t.Left)), overlapTS); err != nil {
				return err
			}
		}
		return batch.Flush()
	})
}

// MergeDown merges the existing tables down to the last level. It runs each merge through step.
func (s *State) MergeDown(step func(func() error) error) error {
	levels := s.db.Levels()
	for _, l := range levels[:len(levels)-1] {
		left := s.db.Levels()[l.Level].NumTables
		if l.Level == 0 {
			left = min(left, 1) // all tables of level 0 are merged at once
		}
		for ; left > 0; left-- {
			if err := step(func() error { return s.pending.compactor.merge(l.Level, 0) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// isOverlap reports whether a version is one of the tombstones that Reclaim writes to force merges.
func isOverlap(item *badger.Item) bool {
	return item.Version() == overlapTS && item.IsDeletedOrExpired()
}
