package retention

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/internal/core/store"
)

const (
	// lookupsPerIterator is how many delete markers a markerReader looks up before it opens an iterator. An iterator that turns
	// out to be useless then adds little to the total cost.
	lookupsPerIterator = 64
	// stepsPerLookup is about how many steps of an iterator cost as much as one lookup that misses the store's key index.
	stepsPerLookup = 16
	// stepsSavedMax bounds the unused steps that a markerIterator may accumulate, and later spend on skipping the rows of other
	// keys.
	stepsSavedMax = 256
	// lengthsMax bounds the iterators of a markerReader, which opens one for each length of key.
	lengthsMax = 128
)

// markerReader reads the markers of deleted keys in key order. It switches between lookups and iterators. An iterator is faster
// if the markers are close together, as after a large delete. Lookups are faster if they are far apart. A markerReader does not
// see the writes of a batch.
//
// For example, 1,000 adjacent keys have been deleted. The first 64 markers are looked up, and an iterator reads the others. For
// each marker, the iterator's allowance grows by 16 steps, of which it needs only a few. If the next marker is 10,000 rows away,
// the iterator uses up its allowance and is closed, and lookups begin again.
type markerReader struct {
	r *Reader
	// upper is the end of the range of user keys that is being read.
	upper []byte
	// byLength has an iterator for each length of key, because rows are sorted by the length of their key first.
	byLength map[int]*markerIterator
	// stateKey and marker are reused for each marker.
	stateKey []byte
	marker   Version
}

// markerIterator reads the markers of the keys of one length.
type markerIterator struct {
	it      store.Iterator // nil while lookups are used
	lookups int            // the markers that were asked for since an iterator was last closed
	steps   int            // the steps that the iterator may still take; at most stepsSavedMax
}

// last returns the newest version of a key, whose list of versions must not be empty. The result is valid until the next call.
func (m *markerReader) last(l *list) (*Version, error) {
	i := m.byLength[len(l.key)]
	if !l.deleted || l.rows() > stepsPerLookup || (i == nil && len(m.byLength) == lengthsMax) {
		return m.r.versionAt(l, l.readable()-1)
	}
	if m.byLength == nil {
		m.byLength, m.stateKey = map[int]*markerIterator{}, rowsOf(l.rule.id, kindVersion, 0)
	}
	if i == nil {
		i = &markerIterator{}
		m.byLength[len(l.key)] = i
	}
	stateKey := appendVersion(m.stateKey[:kindBytes], l.key, l.next-1)
	m.stateKey = stateKey
	i.lookups++
	if i.it == nil && i.lookups > lookupsPerIterator {
		i.it = m.r.rows.view.Scan(bytes.Clone(stateKey), slices.Concat(stateKey[:kindBytes+2], m.upper), false)
	}
	row, err := i.find(stateKey)
	if err != nil {
		return nil, err
	}
	if row == nil {
		return m.r.versionAt(l, l.readable()-1)
	}
	c, err := decoder(stateKey, row)
	if err != nil {
		return nil, err
	}
	m.marker = Version{Key: l.key, rule: l.rule.id, number: l.next - 1}
	m.marker.fields(&c) // a marker has no value, so nothing refers to the iterator's memory
	return &m.marker, c.done(stateKey)
}

// find advances to a row and returns it. It returns nil if there is no iterator, or if the row is too far away, in
// which case it closes the iterator.
func (i *markerIterator) find(stateKey []byte) ([]byte, error) {
	if i.it == nil {
		return nil, nil
	}
	i.steps = min(i.steps+stepsPerLookup, stepsSavedMax)
	for i.steps > 0 && i.it.Next() {
		i.steps--
		if bytes.Equal(i.it.Key(), stateKey) {
			return i.it.Value(), i.it.Err()
		}
	}
	err := i.it.Err()
	i.it.Close()
	*i = markerIterator{}
	return nil, err
}

func (m *markerReader) close() {
	for _, i := range m.byLength {
		if i.it != nil {
			i.it.Close()
		}
	}
}
