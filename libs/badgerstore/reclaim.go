package badgerstore

import (
	"bytes"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/libs/core/store"
)

// Badger drops the versions of a table that Discard has let go of when it merges that table
// with newer ones. Where nobody writes any more, they stay for ever: most of a store that
// was emptied. So Reclaim writes something that overlaps all tables, and has it merged down
// from level to level, in steps that others hardly notice.
//
// What it writes are deletions at overlapTS, before all that the log writes. They hide
// nothing, wherever they are, and go when they reach the last level.
const overlapTS = 1

// overlapTables get their deletions in one step.
const overlapTables = 32

// triedTables are more than one try of Reclaim has in level 0, and others meanwhile.
const triedTables = 4

// Pause is told how long a step took, and may wait before the next one. An error ends the
// work with it. nil is no pause.
type Pause func(took time.Duration) error

// Reclaim gives back the disk space of what Discard has let go of since the last time. It
// may be ended after any step, and repeated. Who calls it while it works waits for that.
func (s *Store) Reclaim(pause Pause) error {
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	return state.reclaim(pause)
}

// Reclaimed is up to where Reclaim has given back what nobody needs, and up to where it can
// now.
func (s *Store) Reclaimed() (done, possible store.TS) {
	s.mu.Lock()
	state := s.state
	s.mu.Unlock()
	state.viewMu.Lock()
	defer state.viewMu.Unlock()
	return state.reclaimed, state.floor()
}

func (s *state) reclaim(pause Pause) error {
	s.reclaiming.Lock()
	defer s.reclaiming.Unlock()
	s.viewMu.Lock()
	floor, done := s.floor(), s.reclaimed
	s.viewMu.Unlock()
	if floor <= done {
		return nil
	}
	step := func(do func() error) error {
		began := time.Now()
		if err := s.behind(do); err != nil || pause == nil {
			return err
		}
		return pause(time.Since(began))
	}
	// Each try adds tables. Before Badger takes no more of them, some have to be merged.
	if !s.pending.merger.hasRoom(1 - triedTables) {
		if err := step(func() error { return s.pending.merger.merge(0, 0) }); err != nil {
			return err
		}
	}
	hidden, err := s.hidden()
	if err != nil {
		return err
	}
	for tables := range slices.Chunk(hidden, overlapTables) {
		if err := step(func() error { return s.overlap(tables) }); err != nil {
			return err
		}
	}
	if err := step(s.flush); err != nil {
		return err
	}
	if err := s.sink(step); err != nil {
		return err
	}
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	s.reclaimed = floor
	return nil
}

// behind does something with Badger that takes a while. Closing the state waits for it, but
// not for ever.
func (s *state) behind(do func() error) error {
	s.open.RLock()
	if err := s.writable(); err != nil {
		s.open.RUnlock()
		return err
	}
	done := make(chan error, 1)
	s.background.Go(func() {
		var err error
		defer func() { done <- err }()
		defer guard(s.dir, &err)
		err = do()
	})
	s.open.RUnlock()
	return <-done
}

// hidden are the tables of the last level if new ones are not merged with them at once.
func (s *state) hidden() ([]badger.TableInfo, error) {
	levels := s.db.Levels()
	last := len(levels) - 1
	if levels[last].IsBaseLevel {
		return nil, nil // the fillers of flush overlap them
	}
	tables, err := s.tables()
	return slices.DeleteFunc(tables, func(t badger.TableInfo) bool { return t.Level < last }), err
}

// overlap writes a deletion at the beginning of each table.
func (s *state) overlap(tables []badger.TableInfo) error {
	if err := s.pending.space.demand(workBytes); err != nil {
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

// sink merges what is in the upper levels down to the last one. It leaves alone what is
// written meanwhile.
func (s *state) sink(step func(func() error) error) error {
	levels := s.db.Levels()
	for _, l := range levels[:len(levels)-1] {
		left := s.db.Levels()[l.Level].NumTables
		if l.Level == 0 {
			left = min(left, 1) // they are merged together
		}
		for ; left > 0; left-- {
			if err := step(func() error { return s.pending.merger.merge(l.Level, 0) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// isOverlap reports whether a version is one that Reclaim has written.
func isOverlap(item *badger.Item) bool {
	return item.Version() == overlapTS && item.IsDeletedOrExpired()
}
