package events

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api"
)

// The history index lets reads of the history for different key ranges share one pass over it.
//
// The history is ordered by revision, so a read of a key range with few changes still has to look at every change. After a
// reconnect, thousands of watches ask for the same revisions. The first of these reads records the keys of each block of
// consecutive changes. The other reads skip the blocks that have no key in their ranges.
//
// When the index is full, it merges neighbouring blocks, and summarizes their keys in spans. So it covers a history of any size,
// and only becomes less precise. Dropping blocks instead would make every watch build them again, because each one passes the
// history from old to new. Spans suit ranges with many keys. Small ranges, which a span would hide, are first advanced by
// (*mvcc.Published).SkipUnchanged.
//
// The events at a given position in the history are the same in every state of a cluster. So a block stays valid across
// compactions and snapshots.

const (
	// A new block covers blockChanges changes, or at least blockChangesMin if another block or the end of the history is near.
	// No block has more than blockChanges spans.
	blockChanges    = 2048
	blockChangesMin = 512
	// indexBuildsMax bounds the blocks that one read builds. runChangesMax is more than the changes that one page looks at.
	indexBuildsMax = 16
	runChangesMax  = indexBuildsMax * blockChanges
	// indexBytesMax bounds the memory of the index. Each block counts as at least blockBytesMin, which bounds how many a read passes.
	indexBytesMax = 64 << 20
	blockBytesMin = 16 << 10
	// indexKeptFor is how long the blocks stay in memory after the last read.
	indexKeptFor = time.Minute
)

// indexedHistory returns a page of events, as (*mvcc.Published).Events does.
type indexedHistory func(mvcc.EventQuery) (*mvcc.EventPage, error)

// indexBlock has the keys of the changes after one position, up to and including another. It never changes.
type indexBlock struct {
	after, through api.Position
	changes        int // at least as many as it covers
	keys           eventwindow.KeySpans
	bytes          int
}

func newIndexBlock(after, through api.Position, changes int, keys []eventwindow.KeySpan) *indexBlock {
	b := &indexBlock{after: after, through: through, changes: changes, keys: eventwindow.SummarizeKeys(keys, blockChanges)}
	b.bytes = max(blockBytesMin, b.keys.Bytes())
	return b
}

// historyIndex may be used from any goroutine. Its zero value is ready for use.
type historyIndex struct {
	limit    int        // replaces indexBytesMax in tests
	building sync.Mutex // held while a block is read and added, so that concurrent reads do not repeat it

	mu      sync.Mutex
	sorted  []*indexBlock // by after; blocks may overlap
	bytes   int
	expires *time.Timer
}

// Events answers a query for events, using the index to skip changes outside the query's key range. history must be complete for
// the revisions from compacted to newest. Like any page of events, the result may be empty and still end before newest.
func (x *historyIndex) Events(history indexedHistory, compacted, newest int64, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	everything := len(q.Key) == 0 && len(q.RangeEnd) == 0
	if everything || api.End(compacted-1).After(q.After) {
		return history(q)
	}
	defer x.keep()
	// Skip the blocks that have no key of the range, and then limit the page to the consecutive blocks that do have one.
	run := 0 // the changes of those blocks
	for at, built := q.After, 0; built < indexBuildsMax && run < runChangesMax; {
		b := x.find(at)
		if b == nil {
			var err error
			if b, err = x.build(history, at, compacted); err != nil {
				return nil, err
			}
			built++
		}
		if b == nil || b.through.Revision > newest {
			run += blockChanges // little of the history remains
			break
		}
		overlaps := len(b.keys.In(q.Key, q.RangeEnd)) > 0
		if !overlaps && run > 0 {
			break
		}
		if at = b.through; overlaps {
			run += b.changes
		} else {
			q.After = at
		}
	}
	if run == 0 { // the next read builds more blocks, which adjoin these
		return &mvcc.EventPage{Through: q.After, More: true}, nil
	}
	q.Changes = run
	return history(q)
}

// find returns a block with the change that follows a position, or nil.
func (x *historyIndex) find(at api.Position) *indexBlock {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := x.firstAfter(at)
	if i == 0 || !x.sorted[i-1].through.After(at) {
		return nil
	}
	return x.sorted[i-1]
}

// firstAfter returns the index of the first block that begins after a position.
func (x *historyIndex) firstAfter(at api.Position) int {
	return sort.Search(len(x.sorted), func(i int) bool { return x.sorted[i].after.After(at) })
}

// build reads a block of the changes after a position, and adds it to the index. It returns nil if fewer than blockChangesMin
// remain in the history, because each watch can read those cheaply.
func (x *historyIndex) build(history indexedHistory, at api.Position, compacted int64) (*indexBlock, error) {
	x.building.Lock()
	defer x.building.Unlock()
	b := x.find(at)
	if b != nil {
		return b, nil
	}
	var keys []eventwindow.KeySpan
	record := func(key []byte) bool {
		key = bytes.Clone(key)
		keys = append(keys, eventwindow.KeySpan{First: key, Last: key})
		return false // so no value is read
	}
	page, err := history(mvcc.EventQuery{After: at, Changes: x.gap(at), Heeded: record})
	if err != nil || (!page.More && len(keys) < blockChangesMin) {
		return nil, err
	}
	b = newIndexBlock(at, page.Through, len(keys), keys)
	x.add(b, compacted)
	return b, nil
}

// gap returns how many changes a new block that starts after the position at should cover. The new block ends near the start of
// the next existing block. Otherwise, each watch that resumes just before an existing block would read that block's changes again.
func (x *historyIndex) gap(at api.Position) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	next := x.firstAfter(at)
	if next == len(x.sorted) {
		return blockChanges
	}
	revisions := x.sorted[next].after.Revision - at.Revision // each revision has at least one change
	return int(min(max(revisions, blockChangesMin), blockChanges))
}

func (x *historyIndex) add(b *indexBlock, compacted int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	at := x.firstAfter(b.after)
	x.replace(at, at, b)
	for x.bytes > cmp.Or(x.limit, indexBytesMax) {
		i := x.smallestPair()
		if i < 0 || x.sorted[0].through.Revision < compacted {
			x.replace(0, 1)
			continue
		}
		first, second := x.sorted[i], x.sorted[i+1]
		through := second.through
		if first.through.After(through) {
			through = first.through
		}
		x.replace(i, i+2, newIndexBlock(first.after, through, first.changes+second.changes, slices.Concat(first.keys, second.keys)))
	}
}

// smallestPair returns the index of the first of the two adjoining blocks that together have the fewest changes, or -1.
func (x *historyIndex) smallestPair() int {
	best, fewest := -1, 0
	for i := range len(x.sorted) - 1 {
		first, second := x.sorted[i], x.sorted[i+1]
		if changes := first.changes + second.changes; !second.after.After(first.through) && (best < 0 || changes < fewest) {
			best, fewest = i, changes
		}
	}
	return best
}

// replace exchanges the blocks x.sorted[from:to] for others.
func (x *historyIndex) replace(from, to int, blocks ...*indexBlock) {
	for _, b := range x.sorted[from:to] {
		x.bytes -= b.bytes
	}
	for _, b := range blocks {
		x.bytes += b.bytes
	}
	x.sorted = slices.Replace(x.sorted, from, to, blocks...)
}

// keep postpones the time at which all blocks are dropped.
func (x *historyIndex) keep() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.expires != nil {
		x.expires.Reset(indexKeptFor)
		return
	}
	x.expires = time.AfterFunc(indexKeptFor, func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.sorted, x.bytes = nil, 0
	})
}
