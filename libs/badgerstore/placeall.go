package badgerstore

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/libs/core/store"
)

// keepPlaces gives all keys new places whenever that is wanted.
func (s *state) keepPlaces() {
	p := s.pending
	for {
		select {
		case <-p.places.wanted:
		case <-p.merger.stop:
			return
		}
		switch err := s.placeAll(); {
		case errors.Is(err, store.ErrCorrupt):
			p.merger.damaged(err)
			return
		case err != nil: // a full disk, most likely
			p.merger.logger.Debug("keys are searched for until there are places for them", "dir", s.dir, "err", err)
		}
		p.places.rest()
	}
}

// placeAll gives places to all keys, in the time of a search for one of 16.
func (s *state) placeAll() (err error) {
	defer guard(s.dir, &err)
	p, m := s.pending.places, s.pending.merger
	if err := s.pending.space.demand(workBytes); err != nil {
		return err
	}
	s.pending.handing.Lock() // Badger has all or nothing of what is handed over
	g := p.renew(keysIn(s.db))
	s.pending.handing.Unlock()
	if err := s.pending.retire(); err != nil { // what Badger has had before is in tables now
		return err
	}
	// The tables stay as they are, but for new ones, whose keys get places from written and loaded.
	m.mu.Lock()
	defer m.mu.Unlock()
	for level := range s.db.Levels() {
		for _, t := range tablesAt(s.db, level) {
			select {
			case <-m.stop:
				return nil
			default:
			}
			if err := p.each(t, func(hash uint64, key []byte, at keyPlace) {
				if _, _, free := g.find(hash); free != nil {
					g.give(hash, at)
				} else {
					p.offer(g, hash, key, at)
				}
			}); err != nil {
				return err
			}
		}
	}
	p.use(g)
	return nil
}

// keysIn is an upper bound of the number of keys in a database. It counts versions, except in
// tables with a single key.
func keysIn(db *badger.DB) (keys int64) {
	for _, t := range db.Tables() {
		if y.SameKey(t.Left, t.Right) {
			keys++
		} else {
			keys += int64(t.KeyCount)
		}
	}
	return keys
}
