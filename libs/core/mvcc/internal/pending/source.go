package pending

import (
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/core/store"
)

// Source reads user keys as of one TS: from a view of the store and, in front
// of it, what the batch being applied has written by then. Its Get, Scan, Count and CountRest
// replace those of the reader.
type Source struct {
	stored.Reader          // versions of the overlay after its TS are not seen
	Overlay       *Overlay // nil: nothing in front
	hot           *Hot     // as of the view; nil: none
}

// SourceOf returns a source that reads a view and nothing else.
func SourceOf(view store.View) *Source { return &Source{Reader: stored.Reader{View: view}} }

// Get reads the record of a key, without the chunks of its value.
func (s *Source) Get(key []byte) (rec stored.Record, found bool, err error) {
	if s.Overlay != nil {
		if v := s.Overlay.Find(key, s.TS); v != nil {
			return *v.Rec, !v.Deleted, nil
		}
	}
	return s.Reader.Get(key)
}

// Head is Get, but it may leave out the record's value.
func (s *Source) Head(key []byte) (rec stored.Record, found bool, err error) {
	if s.hot != nil {
		if v := s.Overlay.Find(key, s.TS); v != nil {
			return *v.Rec, !v.Deleted, nil
		}
		if rec, found, known := s.hot.Get(key); known {
			return rec, found, nil
		}
	}
	return s.Get(key)
}

// HeadOr is Head, or Get where the value is wanted.
func (s *Source) HeadOr(key []byte, withValue bool) (stored.Record, bool, error) {
	if withValue {
		return s.Get(key)
	}
	return s.Head(key)
}
