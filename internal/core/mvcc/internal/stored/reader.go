package stored

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Iterator scans the records of user keys in the reader's view. The bounds are state keys.
func (s *Reader) Iterator(lower, upper []byte, reverse bool) store.Iterator {
	return s.Live.Scan(s.View, s.ViewTS, lower, upper, reverse)
}

// Reader reads user keys from one view of the store. Only View is required; the other fields make
// reads cheaper or bound them.
type Reader struct {
	View store.View
	// TS is the timestamp as of which the reader reads. It must be set if that timestamp can be in the middle of a log entry. It
	// may be 0 for a view as of the end of an entry.
	TS store.TS
	// Budget is called before a read keeps more bytes in memory, and at intervals with 0 bytes. If it returns an error, the read
	// ends. It may be nil.
	Budget func(bytes int) error

	// Segments has the numbers of live keys by range (see Segment), as of the view or of a newer state. If it is nil, a count
	// reads the segments' rows.
	Segments ordered.Tree[*Segment]
	Later    []livekeys.Change // the creations and deletions of keys between the view and Segments, if Segments is newer
	Sums     *SegmentSums      // speeds up repeated counts over segments; nil outside a batch

	Live   *livekeys.Index // the cache of live keys; if nil, ranges are scanned in the store
	ViewTS store.TS        // the TS of the view, which the index of live keys needs

	Counts   *CountCache // if nil, the keys after a page are counted again for each page
	Revision int64       // the revision of the view, under which Counts caches its results

	buf []byte // is reused for state keys
}

// BudgetEvery is how many keys a scan passes between two calls of Reader.Budget.
const BudgetEvery = 64

// Spend calls s.Budget, if it is set, with the number of bytes that the read is about to keep in memory.
func (s *Reader) Spend(bytes int) error {
	if s.Budget == nil {
		return nil
	}
	return s.Budget(bytes)
}

// Get reads the record of a key, without the chunks of its value.
func (s *Reader) Get(key []byte) (rec Record, found bool, err error) {
	s.buf = AppendUserKey(s.buf[:0], key)
	b, err := s.View.Get(s.buf)
	if err != nil {
		if errors.Is(err, store.ErrNotFound) {
			return Record{}, false, nil
		}
		return Record{}, false, err
	}
	rec, err = DecodeRecord(key, b)
	return rec, err == nil, err
}

// SharedBytesMax is the size up to which a value may share a block of memory with others.
const SharedBytesMax = 16 << 10

// Value returns the value of a record, and reads its chunks if necessary. The result stays valid and never changes. A small value
// is copied, because it may be part of an arena's block, and would keep the whole block in memory.
func (s *Reader) Value(key []byte, rec *Record) ([]byte, error) {
	if int(rec.Size) == len(rec.Value) {
		if rec.Lent || len(rec.Value) <= SharedBytesMax {
			return bytes.Clone(rec.Value), nil
		}
		return rec.Value, nil
	}
	chunks := make([][]byte, rec.Chunks())
	for n := range chunks {
		s.buf = AppendChunkKey(s.buf[:0], key, n)
		b, err := s.View.Get(s.buf)
		if errors.Is(err, store.ErrNotFound) {
			return nil, fmt.Errorf("%w: chunk %d of key %q is missing", store.ErrCorrupt, n, key)
		} else if err != nil {
			return nil, err
		}
		if chunks[n], err = decodeChunk(s.buf, rec.Mod, b); err != nil {
			return nil, err
		}
	}
	value := bytes.Join(chunks, nil) // Join does not zero the memory first
	if len(value) != int(rec.Size) {
		return nil, fmt.Errorf("%w: chunks of key %q have %d bytes, not %d", store.ErrCorrupt, key, len(value), rec.Size)
	}
	return value, nil
}

// KeyValue converts a record to a kvpb.KeyValue. It includes the value if withValue is set.
func (s *Reader) KeyValue(key []byte, rec *Record, withValue bool) (*kvpb.KeyValue, error) {
	kv := rec.KeyValue(bytes.Clone(key), nil)
	if withValue {
		value, err := s.Value(key, rec)
		if err != nil {
			return nil, err
		}
		kv.Value = value
	}
	return kv, nil
}

// Scan calls fn for the live keys of a request's range in their order, or in the opposite order, until fn
// returns false or fails.
func (s *Reader) Scan(key, end []byte, reverse bool, fn func(*Item) (bool, error)) error {
	lower, upper := UserBounds(key, end)
	if bytes.Compare(lower, upper) >= 0 {
		return nil
	}
	it := s.Iterator(lower, upper, reverse)
	defer it.Close()
	var current Item
	for n := 1; ; n++ {
		found := it.Next()
		if n%BudgetEvery == 0 {
			if err := s.Spend(0); err != nil {
				return err
			}
		}
		if err := it.Err(); err != nil || !found {
			return err
		}
		current = Item{Key: it.Key()[1:], It: it}
		goOn, err := fn(&current)
		if err != nil || !goOn {
			return err
		}
	}
}

// Item is a key that a scan has reached. It is valid only during the call of the scan's callback.
type Item struct {
	Key []byte
	Rec Record
	It  store.Iterator // the iterator from which the record can be read; nil once Rec has the record
}

// Record reads the key's record, without the chunks of its value.
func (i *Item) Record() (*Record, error) {
	if i.It == nil {
		return &i.Rec, nil
	}
	b := i.It.Value()
	if err := i.It.Err(); err != nil {
		return nil, err
	}
	rec, err := DecodeRecord(i.Key, b)
	rec.Lent = !livekeys.Stable(i.It)
	i.Rec, i.It = rec, nil
	return &i.Rec, err
}

// Head is like Record, but the result may lack the value.
func (i *Item) Head() (*Record, error) {
	if it, ok := i.It.(store.HeadIterator); ok {
		head, verified := it.Head(RecordHeadBytes)
		if rec, ok := decodeHead(i.Key, head, verified); ok {
			i.Rec = rec
			return &i.Rec, nil
		}
	}
	return i.Record()
}

// HeadOr calls Record if withValue is set, and Head otherwise.
func (i *Item) HeadOr(withValue bool) (*Record, error) {
	if withValue {
		return i.Record()
	}
	return i.Head()
}
