package livekeys

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/store"
)

// visitCounter is implemented by the iterators of a store that can tell what a scan has cost. If an iterator does not implement
// it, every scan counts as expensive.
type visitCounter interface {
	// Visited returns the number of versions and tombstones visited so far.
	Visited() int
}

// A scan counts as expensive if it visits at least visitsPerKey versions for each live key, plus visitsMin. A scan that visits
// fewer versions is at least as fast as a Get of each key.
const (
	visitsPerKey = 4
	visitsMin    = 16
)

// iterator reads a range part by part. A part is either cached, so that its keys come from the cache and its values from lookups,
// or it is a gap, which is scanned in the store. A gap that was expensive to scan is then cached.
type iterator struct {
	index   *Index
	prefix  string // precedes all keys and bounds in the index: see Index.past
	view    store.View
	reverse bool
	rest    bounds // the part of the range that follows the current part
	delta   delta
	err     error

	cached []string // the remaining keys of a cached part, ascending
	key    []byte   // the current key of a cached part

	scan    store.Iterator // the scan of the current gap; nil in a cached part
	record  bool           // false if the scan is too old to be cached
	gap     bounds         // the part of the gap that has not been cached
	scanned []string       // the keys found in gap, in scan order
	visited int            // how many versions the store's iterator had visited before it reached gap
}

func (it *iterator) Next() bool {
	for it.err == nil {
		switch n := len(it.cached); {
		case it.scan != nil:
			if it.nextInGap() {
				return true
			}
		case n > 0 && it.reverse:
			it.key, it.cached = append(it.key[:0], it.cached[n-1][len(it.prefix):]...), it.cached[:n-1]
			return true
		case n > 0:
			it.key, it.cached = append(it.key[:0], it.cached[0][len(it.prefix):]...), it.cached[1:]
			return true
		case it.rest.lower < it.rest.upper:
			it.nextPart()
		default:
			return false
		}
	}
	return false
}

func (it *iterator) nextPart() {
	x, part := it.index, it.rest
	var s *span
	x.mu.Lock()
	changes, ok := it.unseen()
	if ok && it.reverse {
		part, s = x.spans.last(it.rest)
	} else if ok {
		part, s = x.spans.first(it.rest)
	}
	if s != nil {
		it.cached = slices.Clone(s.within(part))
		x.spans.lru.MoveToFront(s.lru)
	}
	ts := x.ts
	x.mu.Unlock()

	if ok {
		it.delta.extend(changes, ts)
	}
	it.rest = it.after(it.rest, part)
	if s != nil {
		it.cached = it.delta.undo(part, it.cached)
	} else {
		it.scan = it.view.Scan([]byte(part.lower[len(it.prefix):]), []byte(part.upper[len(it.prefix):]), it.reverse)
		it.gap, it.record, it.visited = part, ok, 0
	}
}

// unseen returns the logged changes that it.delta does not include yet. It returns false if the log has dropped some of them, or
// if it.delta has outgrown the log's memory limit. The caller holds the index's mutex.
func (it *iterator) unseen() ([]Change, bool) {
	if it.delta.keys.Len()*changeOverhead > it.index.limits.LogBytes {
		return nil, false
	}
	return it.index.since(it.delta.through)
}

// after returns what remains of b after its first part, in the direction of the scan.
func (it *iterator) after(b, part bounds) bounds {
	if it.reverse {
		return bounds{b.lower, part.lower}
	}
	return bounds{part.upper, b.upper}
}

func (it *iterator) nextInGap() bool {
	if !it.scan.Next() {
		it.err = it.scan.Err()
		if it.err == nil && it.record {
			it.cache(it.gap)
		}
		it.scan.Close()
		it.scan = nil
		return false
	}
	it.err = it.scan.Err()
	if it.err == nil && it.record {
		it.scanned = append(it.scanned, it.prefix+string(it.scan.Key()))
		if len(it.scanned) == it.index.limits.SpanKeys {
			it.cacheScanned()
		}
	}
	return it.err == nil
}

// cacheScanned calls cache for the uncached range that is being scanned, up to and including the last scanned key.
func (it *iterator) cacheScanned() {
	if last := it.scanned[len(it.scanned)-1]; it.reverse {
		it.cache(bounds{last, it.gap.upper})
	} else {
		it.cache(bounds{it.gap.lower, last + "\x00"})
	}
}

// cache adds part to the index if it was expensive to scan. part is the beginning of the uncached range it.gap, and it.scanned
// has its keys.
func (it *iterator) cache(part bounds) {
	x, keys := it.index, it.scanned
	it.gap, it.scanned = it.after(it.gap, part), keys[:0]
	if part.lower >= part.upper {
		return
	}
	if counter, ok := it.scan.(visitCounter); ok {
		before := it.visited
		it.visited = counter.Visited()
		if it.visited-before < visitsPerKey*len(keys)+visitsMin {
			return
		}
	}
	keys = slices.Clone(keys)
	if it.reverse {
		slices.Reverse(keys)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	changes, ok := it.unseen()
	it.record = ok
	if ok {
		it.delta.extend(changes, x.ts)
		x.spans.insert(&span{bounds: part, keys: it.delta.redo(part, keys)})
		x.spans.evict(x.limits.Bytes)
	}
}

func (it *iterator) Key() []byte {
	if it.scan != nil {
		return it.scan.Key()
	}
	return it.key
}

func (it *iterator) Value() (value []byte) {
	if it.err != nil {
		return nil
	}
	if it.scan != nil {
		value = it.scan.Value()
		it.err = it.scan.Err()
		return value
	}
	value, it.err = it.view.Get(it.key)
	if errors.Is(it.err, store.ErrNotFound) {
		it.err = fmt.Errorf("%w: live key %q is missing from the state", store.ErrCorrupt, it.key)
	}
	return value
}

// Head implements store.HeadIterator.
func (it *iterator) Head(n int) (head []byte, verified bool) {
	if scan, ok := it.scan.(store.HeadIterator); ok {
		return scan.Head(n)
	}
	return nil, false
}

// Stable reports whether the iterator's current value stays valid after Next, as a value from Get does.
func Stable(it store.Iterator) bool {
	own, ok := it.(*iterator)
	return ok && own.scan == nil
}

// Skip makes an ascending iterator continue at a later key, without reading the keys in between. It does nothing if the iterator
// comes from a nil Index.
func Skip(it store.Iterator, to []byte) {
	if own, ok := it.(*iterator); ok {
		own.Close()
		own.cached, own.rest.lower = nil, own.prefix+string(to)
	}
}

func (it *iterator) Err() error { return it.err }

func (it *iterator) Close() {
	if it.scan == nil {
		return
	}
	if len(it.scanned) > 0 && it.err == nil {
		it.cacheScanned()
	}
	it.scan.Close()
	it.scan = nil
}
