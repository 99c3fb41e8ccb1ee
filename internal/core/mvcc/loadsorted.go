package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Sorted is a fast way to write keys to a state in ascending order. It must be closed before any of those keys is read. The state
// accepts other writes meanwhile.
type Sorted interface {
	Write(muts []store.Mutation) error
	Close() error
}

// loadState wraps the state during a restore, and diverts the records of user keys to a Sorted.
type loadState struct {
	store.State
	sorted Sorted // takes the records of user keys, which are most of the data; if nil, State.Write takes them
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
			// Copy the other rows. The state may buffer them for a long time, which would keep alive the memory that they share
			// with the records.
			m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
			others = append(others, m)
		}
	}
	if err := s.sorted.Write(records); err != nil {
		return err
	}
	return s.State.Write(others)
}

// end closes the Sorted. All later writes go to State.Write.
func (s *loadState) end() error {
	if s.sorted == nil {
		return nil
	}
	sorted := s.sorted
	s.sorted = nil
	return sorted.Close()
}
