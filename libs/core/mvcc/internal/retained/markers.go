package retained

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// So many lookups precede the opening of an iterator, so that one that is of no use adds little.
	lookupsPerIterator = 64
	// stepsPerLookup steps of an iterator cost about as much as a lookup that misses the key index.
	stepsPerLookup = 16
	// stepsSavedMax bounds the steps that an iterator saves up for passing the rows of other keys.
	stepsSavedMax = 256
	// lengthsMax bounds the iterators of a scan.
	lengthsMax = 128
)

// markerReader reads the markers of deleted keys in key order: with iterators where they are close
// together, and otherwise with lookups. Version rows are sorted by the length of their key first,
// so each length has its own iterator. It does not see the writes of a batch.
type markerReader struct {
	r        *Reader
	upper    []byte // of the keys
	byLength map[int]*markerIterator
	stateKey []byte
	marker   Version
}

type markerIterator struct {
	it             store.Iterator // nil while lookups are used
	lookups, steps int
}

// last returns the newest version of a list that is not empty. It is valid until the next call.
func (m *markerReader) last(l *list) (*Version, error) {
	i := m.byLength[len(l.key)]
	if !l.deleted || l.rows() > stepsPerLookup || i == nil && len(m.byLength) == lengthsMax {
		return m.r.at(l, l.len()-1)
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
		return m.r.at(l, l.len()-1)
	}
	c, err := decoder(stateKey, row)
	if err != nil {
		return nil, err
	}
	m.marker = Version{Key: l.key, rule: l.rule.id, number: l.next - 1}
	m.marker.fields(&c) // a marker has no value, which would be in the iterator's memory
	return &m.marker, c.done(stateKey)
}

// find advances to a row. If that is too far, it closes the iterator and returns nil.
func (i *markerIterator) find(stateKey []byte) ([]byte, error) {
	if i.it == nil {
		return nil, nil
	}
	for i.steps = min(i.steps+stepsPerLookup, stepsSavedMax); i.steps > 0 && i.it.Next(); {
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
