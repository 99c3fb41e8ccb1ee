package mvcc

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/livekeys"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/tidwall/btree"
)

// source reads user keys as of one TS: from a view of the store and, in front
// of it, what the batch being applied has written by then.
type source struct {
	view store.View
	over *overlay // nil: nothing in front
	hot  *hot     // as of view; nil: none
	ts   store.TS // versions of over after it are not seen; 0 for a view as of the end of an entry
	buf  []byte   // for state keys
	// segments are those of view, nil where its rows have to tell.
	segments *btree.BTreeG[*segment]
	sums     *segmentSums // of segments; nil outside a batch
	queues   queue        // empty: contenders are read
	budget   Budget       // nil: none

	live   *livekeys.Index   // nil: ranges are scanned in the store
	viewTS store.TS          // of view, for live
	change *version          // that a feature has asked for last
	later  []livekeys.Change // where segments are newer than view: the changes in between

	counts   *countCache // nil: the rest of a list is counted for each page
	revision int64       // of view, for counts
}

// Budget is asked by a read now and then whether it may go on, and before it keeps
// more keys and values in memory, for how many bytes. Its error ends the read.
type Budget func(bytes int) error

// budgetEvery is how many keys a scan passes without asking.
const budgetEvery = 64

func (s *source) spend(bytes int) error {
	if s.budget == nil {
		return nil
	}
	return s.budget(bytes)
}

// get reads the record of a key, without the chunks of its value.
func (s *source) get(key []byte) (rec record, found bool, err error) {
	if s.over != nil {
		if v := s.over.find(key, s.ts); v != nil {
			return *v.rec, !v.deleted, nil
		}
	}
	s.buf = appendUserKey(s.buf[:0], key)
	b, err := s.view.Get(s.buf)
	if err != nil {
		if errors.Is(err, store.ErrNotFound) {
			return record{}, false, nil
		}
		return record{}, false, err
	}
	rec, err = decodeRecord(key, b)
	return rec, err == nil, err
}

// head is get, but it may leave out the record's value.
func (s *source) head(key []byte) (rec record, found bool, err error) {
	if s.hot != nil {
		if v := s.over.find(key, s.ts); v != nil {
			return *v.rec, !v.deleted, nil
		}
		if rec, found, known := s.hot.get(key); known {
			return rec, found, nil
		}
	}
	return s.get(key)
}

// headOr is head, or get where the value is wanted.
func (s *source) headOr(key []byte, withValue bool) (record, bool, error) {
	if withValue {
		return s.get(key)
	}
	return s.head(key)
}

// value reads the value of a record, which stays as it is. A small one is copied: it may be
// part of an arena's block, which would stay with it.
func (s *source) value(key []byte, rec *record) ([]byte, error) {
	if int(rec.size) == len(rec.value) {
		if rec.lent || len(rec.value) <= arenaOwnBytes {
			return bytes.Clone(rec.value), nil
		}
		return rec.value, nil
	}
	chunks := make([][]byte, rec.chunks())
	for n := range chunks {
		s.buf = appendChunkKey(s.buf[:0], key, n)
		b, err := s.view.Get(s.buf)
		if errors.Is(err, store.ErrNotFound) {
			return nil, fmt.Errorf("%w: chunk %d of key %q is missing", store.ErrCorrupt, n, key)
		} else if err != nil {
			return nil, err
		}
		if chunks[n], err = decodeChunk(s.buf, rec.mod, b); err != nil {
			return nil, err
		}
	}
	value := bytes.Join(chunks, nil) // which does not clear the memory first
	if len(value) != int(rec.size) {
		return nil, fmt.Errorf("%w: chunks of key %q have %d bytes, not %d", store.ErrCorrupt, key, len(value), rec.size)
	}
	return value, nil
}

// keyValue is a record as the API shows it, with its value if asked.
func (s *source) keyValue(key []byte, rec *record, withValue bool) (*kvpb.KeyValue, error) {
	kv := rec.keyValue(bytes.Clone(key), nil)
	if withValue {
		value, err := s.value(key, rec)
		if err != nil {
			return nil, err
		}
		kv.Value = value
	}
	return kv, nil
}

// item is a key met by scan. It is valid during the call only.
type item struct {
	key []byte
	rec record
	it  store.Iterator // where the record still is; nil if rec has it
}

// record reads the key's record, without the chunks of its value.
func (i *item) record() (*record, error) {
	if i.it == nil {
		return &i.rec, nil
	}
	b := i.it.Value()
	if err := i.it.Err(); err != nil {
		return nil, err
	}
	rec, err := decodeRecord(i.key, b)
	rec.lent = !livekeys.Stable(i.it)
	i.rec, i.it = rec, nil
	return &i.rec, err
}

// head is record, but it may leave out the value.
func (i *item) head() (*record, error) {
	if it, ok := i.it.(store.HeadIterator); ok {
		head, verified := it.Head(recordHeadBytes)
		if rec, ok := decodeHead(i.key, head, verified); ok {
			i.rec = rec
			return &i.rec, nil
		}
	}
	return i.record()
}

// headOr is head, or record where the value is wanted.
func (i *item) headOr(withValue bool) (*record, error) {
	if withValue {
		return i.record()
	}
	return i.head()
}
