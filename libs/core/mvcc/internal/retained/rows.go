package retained

import (
	"bytes"
	"errors"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/core/store"
)

// rows reads state keys from a view and, in front of it, from the writes of the current batch.
type rows struct {
	view    store.View
	written *btree.BTreeG[*store.Mutation] // the newest write of each key; nil in a Reader
	bulk    *bulk                          // in front of written, during a large delete
	pivot   store.Mutation
}

func newWritten() *btree.BTreeG[*store.Mutation] {
	less := func(a, b *store.Mutation) bool { return bytes.Compare(a.Key, b.Key) < 0 }
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// get returns a row, or nil if there is none.
func (r *rows) get(stateKey []byte) ([]byte, error) {
	if r.bulk != nil {
		if m := r.bulk.find(stateKey); m != nil {
			return m.Value, nil
		}
	}
	if r.written != nil {
		r.pivot.Key = stateKey
		if m, ok := r.written.Get(&r.pivot); ok {
			return m.Value, nil
		}
	}
	row, err := r.view.Get(stateKey)
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return row, err
}

// need returns the decoder of a row that must exist.
func (r *rows) need(stateKey []byte) (codec, error) {
	row, err := r.get(stateKey)
	if err != nil {
		return codec{}, err
	}
	if row == nil {
		return codec{}, corrupt(stateKey, "is missing")
	}
	return decoder(stateKey, row)
}

// cursor iterates over rows in key order. No row may be written while it is in use.
type cursor struct {
	// The current row, valid until the next call of next.
	key, row []byte

	it      store.Iterator
	stored  bool // it is at a key
	advance bool // that key has been used
	own     btree.IterG[*store.Mutation]
	owned   bool // own is at a write
	upper   []byte
}

func (r *rows) scan(lower, upper []byte) *cursor {
	c := &cursor{it: r.view.Scan(lower, upper, false), advance: true, upper: upper}
	if r.written != nil {
		c.own = r.written.Iter()
		c.owned = c.own.Seek(&store.Mutation{Key: lower})
	}
	return c
}

func (c *cursor) next() bool {
	for {
		if c.advance {
			c.stored, c.advance = c.it.Next(), false
		}
		c.owned = c.owned && bytes.Compare(c.own.Item().Key, c.upper) < 0
		if c.it.Err() != nil || !c.stored && !c.owned {
			return false
		}
		if !c.owned || c.stored && bytes.Compare(c.it.Key(), c.own.Item().Key) < 0 {
			c.key, c.row, c.advance = c.it.Key(), c.it.Value(), true
			return c.it.Err() == nil
		}
		m := c.own.Item()
		c.advance = c.stored && bytes.Equal(c.it.Key(), m.Key)
		c.owned = c.own.Next()
		if !m.Delete {
			c.key, c.row = m.Key, m.Value
			return true
		}
	}
}

func (c *cursor) err() error { return c.it.Err() }

func (c *cursor) close() { c.it.Close() }
