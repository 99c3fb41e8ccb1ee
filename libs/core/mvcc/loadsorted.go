package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Sorted writes keys to a state in their order, and is closed before any of them is read. The
// state takes other writes meanwhile.
type Sorted interface {
	Write(muts []store.Mutation) error
	Close() error
}

// loadState is the state while it gets the keys of a backup.
type loadState struct {
	store.State
	sorted Sorted // for the records of keys, which are most of it; nil: they go the usual way
}

func (s *loadState) Write(muts []store.Mutation) error {
	if s.sorted == nil {
		return s.State.Write(muts)
	}
	records, others := make([]store.Mutation, 0, len(muts)), []store.Mutation(nil)
	for _, m := range muts {
		if m.Key[0] == stored.PrefixKey {
			records = append(records, m)
		} else {
			// The state may keep these for long, and with them the memory that they share
			// with records.
			m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
			others = append(others, m)
		}
	}
	if err := s.sorted.Write(records); err != nil {
		return err
	}
	return s.State.Write(others)
}

// end has all later writes go the usual way.
func (s *loadState) end() error {
	if s.sorted == nil {
		return nil
	}
	sorted := s.sorted
	s.sorted = nil
	return sorted.Close()
}
