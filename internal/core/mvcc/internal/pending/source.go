package pending

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Source reads user keys as of one TS. It combines a view of the store with the current batch's writes up to that TS, which take
// precedence. Its Get, Scan, Count and CountRest override those of the embedded Reader.
type Source struct {
	stored.Reader          // the overlay's versions after Reader.TS are not visible
	Overlay       *Overlay // the batch's writes; nil outside a batch
	hot           *Hot     // recent writes as of the view; may be nil
}

// SourceOf returns a source that reads a view and nothing else.
func SourceOf(view store.View) *Source { return &Source{View: view} }

// Get reads the record of a key, without the chunks of its value.
func (s *Source) Get(key []byte) (rec stored.Record, found bool, err error) {
	if s.Overlay != nil {
		if v := s.Overlay.Find(key, s.TS); v != nil {
			return *v.Rec, !v.Deleted, nil
		}
	}
	return s.Reader.Get(key)
}

// Head is like Get, but the record may lack its value. That lets the cache of recent writes answer.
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

// HeadOr calls Get if withValue is set, and Head otherwise.
func (s *Source) HeadOr(key []byte, withValue bool) (stored.Record, bool, error) {
	if withValue {
		return s.Get(key)
	}
	return s.Head(key)
}
