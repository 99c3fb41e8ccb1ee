package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/core/store"
)

// headReader is source.head for many sorted keys, and evicts them from the cache of recent writes. If the
// uncached keys are close together, it scans the store, which takes a fraction of the time of lookups.
type headReader struct {
	src   *source
	keys  [][]byte   // not read yet
	own   []*version // of the batch, from the next key on
	ahead []*hotPlace
	it    store.Iterator
	here  bool // the iterator is at a key
	reads int  // keys that were not cached
}

// A scan begins after walkMin lookups, if the range has at most walkMax keys for each one that is wanted.
const (
	walkMin = 64
	walkMax = 4
)

// headsAhead is how many keys are looked up in the cache at once, so that their memory loads overlap.
const headsAhead = 64

func newHeadReader(src *source, keys [][]byte) *headReader {
	r := &headReader{src: src, keys: keys}
	if len(keys) > 0 {
		r.own = src.over.between(keys[0], append(bytes.Clone(keys[len(keys)-1]), 0), src.ts)
	}
	return r
}

func (r *headReader) close() {
	if r.it != nil {
		r.it.Close()
	}
}

// next reads the next key. changed says that the batch has changed it, in which case it is not evicted.
func (r *headReader) next() (rec record, found, changed bool, err error) {
	key := r.keys[0]
	if len(r.ahead) == 0 {
		r.ahead = r.src.hot.findAll(r.keys[:min(headsAhead, len(r.keys))])
	}
	hot := r.ahead[0]
	r.keys, r.ahead = r.keys[1:], r.ahead[1:]
	for len(r.own) > 0 && bytes.Compare(r.own[0].key, key) < 0 {
		r.own = r.own[1:]
	}
	if len(r.own) > 0 && bytes.Equal(r.own[0].key, key) {
		return *r.own[0].rec, !r.own[0].deleted, true, nil
	}
	if hot != nil {
		rec, found = hot.take()
		return rec, found, false, nil
	}
	rec, found, err = r.read(key)
	return rec, found, false, err
}

// read reads a key from the store.
func (r *headReader) read(key []byte) (rec record, found bool, err error) {
	r.reads++
	if r.reads == walkMin+1 {
		if err := r.walk(key); err != nil {
			return record{}, false, err
		}
	}
	if r.it == nil {
		return r.src.get(key)
	}
	for r.here && bytes.Compare(r.it.Key()[1:], key) < 0 {
		r.here = r.it.Next()
	}
	if !r.here || !bytes.Equal(r.it.Key()[1:], key) {
		return record{}, false, r.it.Err()
	}
	i := item{key: key, it: r.it}
	is, err := i.head()
	if err != nil {
		return record{}, false, err
	}
	is.value = nil // it is valid for a moment only
	return *is, true, nil
}

// walk begins a scan from a key to the last one, if they are close enough.
func (r *headReader) walk(key []byte) error {
	last := key
	if n := len(r.keys); n > 0 {
		last = r.keys[n-1]
	}
	last = append(bytes.Clone(last), 0)
	between, err := r.src.about(key, last)
	if err != nil || between > walkMax*(1+len(r.keys)) {
		return err
	}
	lower, upper := userBounds(key, last)
	r.it = r.src.iterator(lower, upper, false)
	r.here = r.it.Next()
	return r.it.Err()
}

// about estimates the keys of a range, to within two segments.
func (s *source) about(key, end []byte) (n int, err error) {
	err = s.segmentsFrom(key, end, func(_ string, keys int64) { n += int(keys) })
	return n, err
}
