package retention

import (
	"bytes"
	"errors"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/store"
)

// rows reads the package's rows as the current command must see them. It looks first at the writes of a large delete,
// then at the other writes of the batch, and then at the store.
type rows struct {
	view store.View
	// written has the batch's newest write of each state key, deletions included. It is nil outside a Writer.
	written ordered.Tree[*store.Mutation]
	// largeDelete holds the writes of a delete that is processed in parts. It is set from the command's first EndPart until the
	// command ends.
	largeDelete *largeDelete
	// pivot is reused for lookups in written.
	pivot store.Mutation
}

func newWritten() ordered.Tree[*store.Mutation] {
	less := func(a, b *store.Mutation) bool { return bytes.Compare(a.Key, b.Key) < 0 }
	return ordered.NewTree(less)
}

// get returns a row, or nil if there is none. A deletion among the writes has a nil value.
func (r *rows) get(stateKey []byte) ([]byte, error) {
	if r.largeDelete != nil {
		m := r.largeDelete.find(stateKey)
		if m != nil {
			return m.Value, nil
		}
	}
	if r.written != nil {
		r.pivot.Key = stateKey
		m, found := r.written.Get(&r.pivot)
		if found {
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

// cursor iterates over rows in key order, merging the store with the batch's writes. It does not see the writes of a
// large delete. No row in rows.written may change while it is in use.
type cursor struct {
	// key and row are the current row. They are valid until the next call of next.
	key, row []byte

	it       store.Iterator
	atStored bool // the iterator is at a row
	consumed bool // the iterator must advance before it is used again

	writes  ordered.Iterator[*store.Mutation]
	atWrite bool   // the iterator writes is at a mutation, whose key may be beyond upper
	upper   []byte // the end of the range, exclusive
}

// scan returns a cursor that is before the first row of [lower, upper).
func (r *rows) scan(lower, upper []byte) *cursor {
	c := &cursor{it: r.view.Scan(lower, upper, false), consumed: true, upper: upper}
	if r.written != nil {
		c.writes = ordered.Iterate(r.written)
		c.atWrite = c.writes.Seek(&store.Mutation{Key: lower})
	}
	return c
}

// next moves to the next row. It returns false at the end, and after an error.
func (c *cursor) next() bool {
	for {
		if c.consumed {
			c.atStored, c.consumed = c.it.Next(), false
		}
		c.atWrite = c.atWrite && bytes.Compare(c.writes.Item().Key, c.upper) < 0
		if c.it.Err() != nil || (!c.atStored && !c.atWrite) {
			return false
		}
		if !c.atWrite || (c.atStored && bytes.Compare(c.it.Key(), c.writes.Item().Key) < 0) {
			c.key, c.row, c.consumed = c.it.Key(), c.it.Value(), true
			return c.it.Err() == nil
		}
		// The batch's write sorts before the stored row, or replaces the stored row with the same key.
		write := c.writes.Item()
		c.consumed = c.atStored && bytes.Equal(c.it.Key(), write.Key)
		c.atWrite = c.writes.Next()
		if !write.Delete {
			c.key, c.row = write.Key, write.Value
			return true
		}
	}
}

func (c *cursor) err() error { return c.it.Err() }

func (c *cursor) close() { c.it.Close() }
