package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

// featureState lets features read a source. It implements feature.State and what they add to it.
type featureState struct {
	src *source
	m   *Machine
	p   *Published // nil for the applier
}

func (p *Published) state(src *source) *featureState { return &featureState{src: src, m: p.m, p: p} }

func (s *featureState) View() store.View { return s.src.view }

func (s *featureState) Spend(bytes int) error { return s.src.spend(bytes) }

func (s *featureState) Record(key []byte) (*retained.Version, error) {
	rec, found, err := s.src.get(key)
	if err != nil || !found {
		return nil, err
	}
	return versionOf(key, &rec), nil
}

func (s *featureState) LastAt(revision int64) (feature.State, error) {
	if err := readable(revision, s.p.Revision, s.p.Compacted); err != nil {
		return nil, err
	}
	next, err := revisionTS(s.src.view, revision+1)
	if err != nil {
		return nil, err
	}
	view, err := s.p.readAt(next-1, revision)
	if err != nil {
		return nil, err
	}
	return s.p.state(s.p.earlier(view, next-1)), nil
}

// versionOf converts a record. The version shares its key and value.
func versionOf(key []byte, rec *record) *retained.Version {
	return &retained.Version{
		Key: key, Mod: rec.mod, Sub: int64(rec.sub), Create: rec.create, Version: rec.version, Lease: rec.lease, TTL: rec.ttl,
		Size: int64(rec.size), Value: rec.value, Time: rec.revMeta.time, Author: rec.revMeta.author, Note: rec.revMeta.note, Owned: rec.owned,
	}
}

func (s *featureState) Get(key []byte) (*retained.Version, error) {
	v, err := s.Record(key)
	if v != nil && len(v.Value) > retained.InlineBytes {
		v.Value = nil // a read keeps many versions, and only then asks its budget for values
	}
	return v, err
}

func (s *featureState) Replaced(key []byte, brief bool) (*retained.Version, error) {
	if v := s.src.change; v != nil && v.was != nil && v.ts == s.src.ts && bytes.Equal(v.key, key) {
		return versionOf(key, v.was), nil
	}
	s.src.ts-- // hides the current command's writes
	rec, found, err := s.src.headOr(key, !brief)
	s.src.ts++
	if err != nil || !found {
		return nil, err
	}
	return versionOf(key, &rec), nil
}

func (s *featureState) Scan(key, end []byte, fn func(*retained.Version) (bool, error)) error {
	return s.src.scan(key, end, false, func(i *item) (bool, error) {
		rec, err := i.record()
		if err != nil {
			return false, err
		}
		v := versionOf(bytes.Clone(i.key), rec)
		v.Value = nil // the iterator reuses its memory
		return fn(v)
	})
}

func (s *featureState) Count(key, end []byte) (int64, error) { return s.src.count(key, end) }

func (s *featureState) Check() error { return s.src.spend(0) }

// errValueMoved ends a read that is so old that the values it refers to have been copied, and
// their originals compacted, since.
var errValueMoved = api.Errorf(api.KindCompacted, "the state that was being read has been compacted: start again at a later revision")

func (s *featureState) Value(key []byte, at store.TS) ([]byte, error) {
	src := s.src
	switch {
	case at == 0:
	case s.p == nil && at >= s.src.viewTS:
		src = &source{view: s.src.view, over: s.src.over, ts: at}
	default:
		view, err := s.m.st.Read(at)
		if s.p != nil && errors.Is(err, store.ErrDiscarded) {
			return nil, errValueMoved
		} else if err != nil {
			return nil, err
		}
		defer view.Close()
		src = &source{view: view}
	}
	rec, found, err := src.get(key)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: the retained value of key %q is missing", store.ErrCorrupt, key)
	}
	return src.value(key, &rec)
}
