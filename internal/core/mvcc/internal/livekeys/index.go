// Package livekeys caches which keys exist in those ranges of a versioned store that were expensive
// to scan. A scan of a cached range reads the keys that it returns, and no old versions or tombstones.
//
// The cache describes the newest timestamp. A log of recent creations and deletions translates between that timestamp and the
// timestamp of a scan, in both directions: to answer a scan from the cache, and to cache the result of a scan although the store
// has changed since. Scans that are older than the log have a smaller cache of their own, which answers only scans of the same
// timestamp.
//
// Results never depend on what is cached, so replicas may cache different ranges.
package livekeys

import (
	"encoding/binary"
	"sort"
	"sync"

	"github.com/kvorum/kvorum/internal/core/store"
)

// Limits bound the memory of an Index.
type Limits struct {
	SpanKeys int // the maximum number of keys in a span, the cached range that is the unit of eviction
	Bytes    int // the memory of all spans; the cache for old timestamps takes another 1/pastShare of it
	LogBytes int // the memory of the log of changes
}

const pastShare = 4

// Change is the creation or deletion of a key. Overwriting a key is not a change.
type Change struct {
	Key     string
	TS      store.TS
	Created bool
}

// changeOverhead is the memory of a Change besides its key.
const changeOverhead = 48

func (c Change) bytes() int { return len(c.Key) + changeOverhead }

// Index is the cache. It is safe for concurrent use. A nil Index caches nothing.
type Index struct {
	limits Limits
	// past is the cache for scans at timestamps below floor, which the log of changes no longer reaches. Its keys are prefixed
	// with their timestamp, and Advance is never called on it.
	past *Index

	mu       sync.Mutex
	ts       store.TS // spans are as of this timestamp
	spans    spans
	log      []Change // in timestamp order; elements never change, so readers share them without mu
	logBytes int
	floor    store.TS // log has every change after this timestamp
}

// New returns an empty index of a store that has been written up to ts.
func New(ts store.TS, limits Limits) *Index {
	limits.SpanKeys = max(limits.SpanKeys, 2)
	past := &Index{limits: Limits{SpanKeys: limits.SpanKeys, Bytes: limits.Bytes / pastShare}, spans: newSpans(limits.SpanKeys)}
	return &Index{limits: limits, past: past, ts: ts, floor: ts, spans: newSpans(limits.SpanKeys)}
}

// Clear is the deletion of all keys in [Lower, Upper), which are too many to list.
type Clear struct {
	Lower, Upper string
	TS           store.TS
}

// Advance moves the index to the timestamp ts. changes and clears must be complete since the previous call, and each list must be
// in timestamp order. A clear takes effect before the changes with the same timestamp. All changes and clears must already be
// written to the store.
func (x *Index) Advance(ts store.TS, changes []Change, clears ...Clear) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ts = ts
	for _, c := range clears {
		n := firstAfter(changes, c.TS-1)
		x.spans.apply(changes[:n])
		x.spans.clear(bounds{c.Lower, c.Upper})
		changes, x.floor, x.log, x.logBytes = changes[n:], c.TS, nil, 0
	}
	x.spans.apply(changes)
	x.spans.evict(x.limits.Bytes)
	for _, c := range changes {
		x.logBytes += c.bytes()
	}
	// Trim before appending, so that a large batch does not enlarge the log's array.
	x.log = x.trim(x.log)
	x.log = append(x.log, x.trim(changes)...)
}

// Reset moves the index to the timestamp ts without the changes since the previous call of Advance, and so empties it.
func (x *Index) Reset(ts store.TS) {
	if x == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.spans.evict(0)
	x.ts, x.floor, x.log, x.logBytes = ts, ts, nil, 0
}

// trim drops the oldest changes until the log is within its limit.
func (x *Index) trim(changes []Change) []Change {
	for ; len(changes) > 0 && x.logBytes > x.limits.LogBytes; changes = changes[1:] {
		x.logBytes -= changes[0].bytes()
		x.floor = changes[0].TS
	}
	return changes
}

// Changes returns the changes in (after, through], or false if the log does not have all of them.
// The caller must not modify the result.
func (x *Index) Changes(after, through store.TS) ([]Change, bool) {
	if x == nil {
		return nil, false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	changes, ok := x.since(after)
	return changes[:firstAfter(changes, through)], ok && through <= x.ts
}

// since returns the changes after ts, or false if they are unknown. The caller holds mu.
func (x *Index) since(ts store.TS) ([]Change, bool) {
	if ts < x.floor || ts > x.ts {
		return nil, false
	}
	return x.log[firstAfter(x.log, ts):], true
}

func firstAfter(changes []Change, ts store.TS) int {
	return sort.Search(len(changes), func(i int) bool { return changes[i].TS > ts })
}

// Scan is like view.Scan, but uses the cache. The view must be as of ts. upper must not be nil, and Advance must be told of every
// change in the range.
func (x *Index) Scan(view store.View, ts store.TS, lower, upper []byte, reverse bool) store.Iterator {
	if x == nil {
		return view.Scan(lower, upper, reverse)
	}
	x.mu.Lock()
	old := ts < x.floor
	x.mu.Unlock()
	prefix := ""
	if old {
		x, ts, prefix = x.past, 0, string(binary.BigEndian.AppendUint64(nil, uint64(ts)))
	}
	b := bounds{prefix + string(lower), prefix + string(upper)}
	return &iterator{index: x, prefix: prefix, view: view, reverse: reverse, rest: b, delta: delta{bounds: b, through: ts}}
}
