package lsm

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// reclaimableSamples is the number of keys that Reclaimable samples. It gives a standard error of at most 3% of the tables' size.
const reclaimableSamples = 256

// Reclaimable estimates how many bytes of tables Reclaim would free once the versions up to the timestamp floor are discarded. It
// samples the versions at evenly spaced offsets, so its cost does not grow with the size of the state.
func (s *State) Reclaimable(floor store.TS) (bytes uint64, err error) {
	keys, each, err := s.sampleKeys()
	if err != nil {
		return 0, err
	}
	for _, key := range keys {
		garbage, err := s.superseded(y.ParseKey(key), store.TS(y.ParseTs(key)), floor)
		if err != nil {
			return 0, err
		}
		if garbage {
			bytes += each
		}
	}
	return bytes, nil
}

// sampleKeys returns evenly spaced keys of the tables, with their timestamps, and the number of bytes that each sample
// represents.
func (s *State) sampleKeys() (keys [][]byte, each uint64, err error) {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return nil, 0, store.ErrClosed
	}
	defer s.guardRead(&err)
	tables, total := allTables(s.db), uint64(0)
	for _, t := range tables {
		total += sstable.DataBytes(t)
	}
	each = max(total/reclaimableSamples, 1)
	offset := each / 2
	for _, t := range tables {
		size := sstable.DataBytes(t)
		for ; offset < size; offset += each {
			ifOpen(s.db, t, func(t *table.Table) { keys = append(keys, sstable.KeyAt(t, offset)) })
		}
		offset -= size
	}
	return keys, each, nil
}

// superseded reports whether a version of a stored key is obsolete: no read as of the timestamp floor or later needs it.
func (s *State) superseded(key []byte, version, floor store.TS) (_ bool, err error) {
	if version > floor || len(key) < 2 || key[0] != statePrefix {
		return false, nil
	}
	s.open.RLock()
	defer s.open.RUnlock()
	if s.closed {
		return false, store.ErrClosed
	}
	defer s.guardRead(&err)
	if m, ok := s.pending.find(key[1:], floor); ok {
		return m.Delete || m.TS > version, nil
	}
	newest, err := s.at(floor).Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return true, nil
	}
	return err == nil && store.TS(newest.Version()) > version, err
}
