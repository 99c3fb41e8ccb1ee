package lsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/keyindex"
	"github.com/kvorum/kvorum/internal/core/store"
)

// find returns the timestamp and the stored value of the version of a key that the view sees in Badger. The returned bytes never
// change.
func (v *stateView) find(key []byte) (version uint64, stored []byte, err error) {
	cold := v.state.checksCache()
	if cold {
		v.state.pending.index.Locate(stateKey(key), v.state.loadBlock)
	}
	found, bound := v.state.pending.index.Find(key, &v.room)
	if ts := min(v.ts, bound); bound > 0 && (found.Version == 0 || ts < bound) {
		if cold {
			v.state.eachSearched(stateKey(key), v.state.loadBlock)
		}
		return v.search(key, ts)
	}
	if found.Version == 0 || found.Meta&badgerx.Tombstone != 0 {
		return 0, nil, store.ErrNotFound
	}
	return found.Version, found.Value, nil
}

// search finds the newest version of a key at or before ts without the key index: in the version cache, or by Badger's own
// search. That search looks in every table that may have the key, unless it finds a version of exactly ts.
func (v *stateView) search(key []byte, ts store.TS) (version uint64, stored []byte, err error) {
	cache := v.state.pending.versions.Load()
	if stored, ok := cache.get(key, ts); ok {
		return uint64(ts), stored, nil
	}
	v.room = append(append(v.room[:0], statePrefix), key...)
	item, err := v.state.at(ts).Get(v.room)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return 0, nil, store.ErrNotFound
	} else if err != nil {
		return 0, nil, fmt.Errorf("badgerstore: %s: get key %q: %w", v.state.dir, key, err)
	}
	if stored, err = v.state.value(item); err == nil && item.Version() == uint64(ts) {
		cache.put(key, ts, stored)
	}
	return item.Version(), stored, err
}

// maintainIndex rebuilds the key index whenever too many lookups find no answer in it.
func (s *State) maintainIndex() {
	p := s.pending
	for {
		select {
		case <-p.index.RebuildWanted:
		case <-p.compactor.stop:
			return
		}
		if p.index.Saturated(keysIn(s.db)) {
			p.index.ResetMisses()
			continue
		}
		switch err := s.RebuildIndex(); {
		case datadir.IsFatal(err):
			p.compactor.fail(err)
			return
		case err != nil: // a full disk, most likely
			p.compactor.logger.Debug("the key index was not rebuilt", "dir", s.dir, "err", err)
		}
		p.index.ResetMisses()
	}
}

// RebuildIndex rebuilds the key index from all tables. That costs about as much as searching Badger for a sixteenth of all keys.
func (s *State) RebuildIndex() (err error) {
	defer datadir.Guard(s.dir, &err)
	c := s.pending.compactor
	if err := s.pending.space.Require(datadir.WorkBytes); err != nil {
		return err
	}
	s.pending.handing.Lock() // no flush may be half done
	rebuild := s.pending.index.BeginRebuild(keysIn(s.db))
	s.pending.handing.Unlock()
	if err := s.pending.rotateMemtable(); err != nil { // all earlier writes are now in tables
		return err
	}
	// From now on, flushes and new merges add their own keys to the rebuilt index. So only the existing tables remain to be
	// indexed.
	c.mu.Lock()
	tables := allTables(s.db)
	c.mu.Unlock()
	for batch := range slices.Chunk(tables, rebuildTables) {
		if err := c.indexTables(rebuild, batch); errors.Is(err, errStopped) {
			return nil
		} else if err != nil {
			return err
		}
	}
	rebuild.Finish()
	return nil
}

// rebuildTables is how many tables a rebuild of the key index reads before it lets merges run. Writes stall if merges wait for
// too long.
const rebuildTables = 32

// indexTables adds tables to a rebuild of the key index. It skips the tables that a merge has replaced meanwhile.
func (c *compactor) indexTables(rebuild keyindex.Rebuild, tables []*table.Table) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := allTables(c.db)
	for _, t := range tables {
		if c.stopped() {
			return errStopped
		}
		if !slices.Contains(current, t) {
			continue
		}
		if err := rebuild.Add(t); err != nil {
			return err
		}
	}
	return nil
}

func allTables(db *badger.DB) (tables []*table.Table) {
	for level := range db.Opts().MaxLevels {
		tables = append(tables, badgerx.Tables(db, level)...)
	}
	return tables
}

// keysIn returns an upper bound of the number of keys in a database. It counts each version as a key, except in tables that have
// only one key.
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
