package pending

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// HeadReader does the work of Source.Head for many sorted keys that are about to be deleted, and evicts them from the cache of
// recent writes. If the uncached keys are close together, it scans the store, which is much faster than a lookup for each.
type HeadReader struct {
	src   *Source
	keys  [][]byte   // the keys that are not read yet
	own   []*Version // the versions that the batch itself has written, from the next key on
	ahead []*hotPlace
	it    store.Iterator
	here  bool // the iterator is at a key
	reads int  // how many keys were not in the cache
}

// A HeadReader switches from lookups to a scan after walkMin lookups, provided that the remaining range has at most WalkMax keys
// for each wanted key.
const (
	walkMin = 64
	WalkMax = 4
)

// headsAhead is how many keys are looked up in the cache at once, so that their memory loads overlap.
const headsAhead = 64

// NewHeadReader returns a reader of sorted keys. The source must have an overlay and a cache of recent writes.
func NewHeadReader(src *Source, keys [][]byte) *HeadReader {
	r := &HeadReader{src: src, keys: keys}
	if len(keys) > 0 {
		r.own = src.Overlay.between(keys[0], append(bytes.Clone(keys[len(keys)-1]), 0), src.TS)
	}
	return r
}

// Close ends the reader's scan, if it has begun one.
func (r *HeadReader) Close() {
	if r.it != nil {
		r.it.Close()
	}
}

// Next reads the record of the next key, and evicts the key from the cache of recent writes. If the current batch has changed the
// key, Next sets changed and does not evict it.
func (r *HeadReader) Next() (rec stored.Record, found, changed bool, err error) {
	key := r.keys[0]
	if len(r.ahead) == 0 {
		r.ahead = r.src.hot.FindAll(r.keys[:min(headsAhead, len(r.keys))])
	}
	hot := r.ahead[0]
	r.keys, r.ahead = r.keys[1:], r.ahead[1:]
	for len(r.own) > 0 && bytes.Compare(r.own[0].Key, key) < 0 {
		r.own = r.own[1:]
	}
	if len(r.own) > 0 && bytes.Equal(r.own[0].Key, key) {
		return *r.own[0].Rec, !r.own[0].Deleted, true, nil
	}
	if hot != nil {
		rec, found = hot.take()
		return rec, found, false, nil
	}
	rec, found, err = r.read(key)
	return rec, found, false, err
}

// read reads a key from the store.
func (r *HeadReader) read(key []byte) (rec stored.Record, found bool, err error) {
	r.reads++
	if r.reads == walkMin+1 {
		if err := r.walk(key); err != nil {
			return stored.Record{}, false, err
		}
	}
	if r.it == nil {
		return r.src.Get(key)
	}
	for r.here && bytes.Compare(r.it.Key()[1:], key) < 0 {
		r.here = r.it.Next()
	}
	if !r.here || !bytes.Equal(r.it.Key()[1:], key) {
		return stored.Record{}, false, r.it.Err()
	}
	i := stored.Item{Key: key, It: r.it}
	is, err := i.Head()
	if err != nil {
		return stored.Record{}, false, err
	}
	is.Value = nil // the iterator will reuse the value's memory
	return *is, true, nil
}

// walk begins a scan from key to the last wanted key, if the wanted keys are dense enough in that range.
func (r *HeadReader) walk(key []byte) error {
	last := key
	if n := len(r.keys); n > 0 {
		last = r.keys[n-1]
	}
	last = append(bytes.Clone(last), 0)
	between, err := r.src.About(key, last)
	if err != nil || between > WalkMax*(1+len(r.keys)) {
		return err
	}
	lower, upper := stored.UserBounds(key, last)
	r.it = r.src.Iterator(lower, upper, false)
	r.here = r.it.Next()
	return r.it.Err()
}
