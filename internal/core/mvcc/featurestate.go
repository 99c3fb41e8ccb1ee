package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// featureState lets features read user keys from a pending.Source. It implements feature.State, and the interfaces with which
// features extend it.
type featureState struct {
	src *pending.Source
	m   *Machine
	p   *Published // set for a read of a published state; nil while a command is applied
	b   *batch     // set while a command is applied; nil for a read

	skipOwned int64 // if positive, Scan skips the keys that a bucket owns and that were last changed at or before this revision
}

func (p *Published) state(src *pending.Source) *featureState {
	return &featureState{src: src, m: p.m, p: p}
}

func (s *featureState) View() store.View { return s.src.View }

func (s *featureState) Spend(bytes int) error { return s.src.Spend(bytes) }

func (s *featureState) Record(key []byte) (feature.Record, bool, error) {
	rec, found, err := s.src.Get(key)
	return featureRecord(key, &rec), found, err
}

func (s *featureState) LastAt(revision int64) (buckets.State, error) {
	if err := stored.Readable(revision, s.p.Revision, s.p.Compacted); err != nil {
		return nil, err
	}
	next, err := stored.RevisionTS(s.src.View, revision+1)
	if err != nil {
		return nil, err
	}
	view, err := s.p.readAt(next-1, revision)
	if err != nil {
		return nil, err
	}
	return s.p.state(s.p.earlier(view, next-1)), nil
}

func (s *featureState) SkipOwned(through int64) feature.State {
	skipping := *s
	skipping.skipOwned = through
	return &skipping
}

// featureRecord converts a record. The result shares its key and value.
func featureRecord(key []byte, rec *stored.Record) feature.Record {
	return feature.Record{
		Key: key, Mod: rec.Mod, Sub: int64(rec.Sub), Create: rec.Create, Version: rec.Version, Lease: rec.Lease, TTL: rec.TTL,
		Size: int64(rec.Size), Value: rec.Value, Time: rec.RevMeta.Time, Author: rec.RevMeta.Author, Note: rec.RevMeta.Note, Owned: rec.Owned,
	}
}

func (s *featureState) Replaced(key []byte, brief bool) (feature.Record, bool, error) {
	v := s.b.observed
	if v != nil && v.Was != nil && v.TS == s.src.TS && bytes.Equal(v.Key, key) {
		return featureRecord(key, v.Was), true, nil
	}
	s.src.TS-- // hides the current command's writes
	rec, found, err := s.src.HeadOr(key, !brief)
	s.src.TS++
	return featureRecord(key, &rec), found, err
}

func (s *featureState) Scan(key, end []byte, fn func(feature.Record) (bool, error)) error {
	return s.src.Scan(key, end, false, func(i *stored.Item) (bool, error) {
		if s.skipOwned > 0 {
			if head, err := i.Head(); err != nil || (head.Owned && head.Mod <= s.skipOwned) {
				return true, err
			}
		}
		rec, err := i.Record()
		if err != nil {
			return false, err
		}
		r := featureRecord(bytes.Clone(i.Key), rec)
		r.Value = nil // the iterator reuses its memory
		return fn(r)
	})
}

func (s *featureState) Count(key, end []byte) (int64, error) { return s.src.Count(key, end) }

// errValueMoved ends a read of an old state that refers to a retained value which the store no longer has. Since that state, a
// retention rule has copied the value into its own rows, and the original has been compacted.
var errValueMoved = api.Errorf(api.KindCompacted, "the state that was being read has been compacted: start again at a later revision")

func (s *featureState) Value(key []byte, at store.TS) ([]byte, error) {
	src := s.src
	switch {
	case at == 0:
	case s.p == nil && at >= s.src.ViewTS:
		src = &pending.Source{View: s.src.View, TS: at, Overlay: s.src.Overlay}
	default:
		view, err := s.m.st.Read(at)
		if s.p != nil && errors.Is(err, store.ErrDiscarded) {
			return nil, errValueMoved
		} else if err != nil {
			return nil, err
		}
		defer view.Close()
		src = pending.SourceOf(view)
	}
	rec, found, err := src.Get(key)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: the retained value of key %q is missing", store.ErrCorrupt, key)
	}
	return src.Value(key, &rec)
}
