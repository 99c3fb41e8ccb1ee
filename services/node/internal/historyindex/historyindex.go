// Package historyindex lets reads of the history for different key ranges share one pass over it.
//
// The history is ordered by revision, so a read of a key range with few changes still has to look at every change. After a
// reconnect, thousands of watches ask for the same revisions. The first of these reads records the keys of each block of
// consecutive changes. The other reads skip the blocks that have no key in their ranges.
//
// The events at a given position in the history are the same in every state of a cluster. So a block stays valid across
// compactions and snapshots.
package historyindex

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/protocol/keyblock"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// The index has two levels, whose blocks cover coarseChanges and fineChanges changes. A read skips coarse blocks first, so it
	// looks at fine blocks only where a coarse block has a key in the read's range.
	coarseChanges = 32 * fineChanges
	fineChanges   = 512
	// coarseBuilds bounds the coarse blocks that one read builds, and fineBlocks bounds the fine blocks that one read looks at.
	// fineBlocks fine blocks together cover more changes than one coarse block.
	coarseBuilds = 2
	fineBlocks   = 40
	// bytesMax bounds the memory of each level of the index, and is enough for about a million changes. When a level exceeds it,
	// the blocks that were built first are dropped.
	bytesMax = 32 << 20
	// blockBytes is the memory of a block without its keys.
	blockBytes = 128
	// keptFor is how long the blocks stay in memory after the last read.
	keptFor = time.Minute
)

// History returns a page of events, as (*mvcc.Published).Events does.
type History func(mvcc.EventQuery) (*mvcc.EventPage, error)

// block has the keys of the changes after one position, up to and including another.
type block struct {
	after, through api.Position
	keys           *keyblock.Set
}

// Index may be used from any goroutine. Its zero value is ready for use.
type Index struct{ coarse, fine level }

// Events answers a query for events, using the index to skip changes outside the query's key range. history must be complete for
// the revisions from compacted to newest. Like any page of events, the result may be empty and still end before newest.
func (x *Index) Events(history History, compacted, newest int64, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	everything := len(q.Key) == 0 && len(q.RangeEnd) == 0
	if everything || api.End(compacted-1).After(q.After) {
		return history(q)
	}
	defer x.coarse.keep()
	defer x.fine.keep()
	if err := x.skipCoarse(history, newest, &q); err != nil {
		return nil, err
	}
	if err := x.narrow(history, newest, &q); err != nil {
		return nil, err
	}
	return history(q)
}

// skipCoarse advances q.After over the coarse blocks without a key of the range.
func (x *Index) skipCoarse(history History, newest int64, q *mvcc.EventQuery) (err error) {
	for built := 0; built < coarseBuilds; {
		b := x.coarse.find(q.After)
		if b == nil {
			built++
			if b, err = x.coarse.build(history, q.After, coarseChanges); err != nil {
				return err
			}
		}
		if b == nil || b.through.Revision > newest || b.keys.Overlaps(q.Key, q.RangeEnd) {
			break
		}
		q.After = b.through
	}
	return nil
}

// narrow advances q.After over the fine blocks that have no key in the query's range. It then limits q to the following
// consecutive blocks that do have such a key.
func (x *Index) narrow(history History, newest int64, q *mvcc.EventQuery) (err error) {
	at, run := q.After, 0
	for range fineBlocks {
		b := x.fine.find(at)
		if b == nil {
			if b, err = x.fine.build(history, at, fineChanges); err != nil {
				return err
			}
		}
		if b == nil || b.through.Revision > newest {
			run++ // less than a block of history remains
			break
		}
		overlaps := b.keys.Overlaps(q.Key, q.RangeEnd)
		if !overlaps && run > 0 {
			break
		}
		at = b.through
		if overlaps {
			run++
		} else {
			q.After = at
		}
	}
	q.Changes = max(run, 1) * fineChanges
	return nil
}

// level has the blocks of one size.
type level struct {
	building sync.Mutex // held while a block is read, so that concurrent reads do not repeat it

	mu      sync.Mutex
	sorted  []*block // by position; blocks may overlap
	byAge   []*block // the oldest first
	bytes   int
	expires *time.Timer
}

// find returns a block with the change that follows a position, or nil.
func (x *level) find(at api.Position) *block {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := x.firstAfter(at)
	if i == 0 || !x.sorted[i-1].through.After(at) {
		return nil
	}
	return x.sorted[i-1]
}

// firstAfter returns the index of the first block that begins after a position.
func (x *level) firstAfter(at api.Position) int {
	return sort.Search(len(x.sorted), func(i int) bool { return x.sorted[i].after.After(at) })
}

// build reads a block of up to size changes after a position, and adds it to the level. It returns nil if fewer than fineChanges
// remain in the history, because each watch can read those cheaply.
func (x *level) build(history History, at api.Position, size int) (*block, error) {
	x.building.Lock()
	defer x.building.Unlock()
	b := x.find(at)
	if b != nil {
		return b, nil
	}
	var keys [][]byte
	record := func(key []byte) bool {
		keys = append(keys, bytes.Clone(key))
		return false // so no value is read
	}
	page, err := history(mvcc.EventQuery{After: at, Changes: x.gap(at, size), Heeded: record})
	if err != nil || (!page.More && len(keys) < fineChanges) {
		return nil, err
	}
	b = &block{after: at, through: page.Through, keys: keyblock.NewSet(keys)}
	x.add(b)
	return b, nil
}

// gap returns how many changes a new block that starts after the position at should cover, at most size. The new block ends near
// the start of the next existing block. Otherwise, each watch that resumes just before an existing block would read all of that
// block's changes again.
func (x *level) gap(at api.Position, size int) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	next := x.firstAfter(at)
	if next == len(x.sorted) {
		return size
	}
	revisions := x.sorted[next].after.Revision - at.Revision // each revision has at least one change
	return int(min(max(revisions, fineChanges), int64(size)))
}

func (x *level) add(b *block) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sorted = slices.Insert(x.sorted, x.firstAfter(b.after), b)
	x.byAge = append(x.byAge, b)
	x.bytes += blockBytes + b.keys.Bytes()
	for x.bytes > bytesMax {
		oldest := x.byAge[0]
		x.byAge = slices.Delete(x.byAge, 0, 1)
		x.sorted = slices.DeleteFunc(x.sorted, func(other *block) bool { return other == oldest })
		x.bytes -= blockBytes + oldest.keys.Bytes()
	}
}

// keep postpones the time at which all blocks are dropped.
func (x *level) keep() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.expires != nil {
		x.expires.Reset(keptFor)
		return
	}
	x.expires = time.AfterFunc(keptFor, func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.sorted, x.byAge, x.bytes = nil, nil, 0
	})
}
