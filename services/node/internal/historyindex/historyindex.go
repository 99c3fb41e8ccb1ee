// Package historyindex lets reads of the history for different key ranges share one pass over it.
//
// The history is ordered by revision, so a read of a quiet range has to look at every change. After
// a reconnect, thousands of watches ask for the same revisions. The first of them records the keys
// of each block of changes, and the others skip the blocks that have no key of their ranges.
//
// The events of a position are the same in every state of a cluster. So a block stays valid across
// compactions and snapshots.
package historyindex

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/keyblock"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

const (
	// blockChanges is the number of changes in a block.
	blockChanges = 512
	// readBlocks bounds the blocks that one read builds, and those whose events it returns.
	readBlocks = 40
	// bytesMax bounds the memory of all blocks, which is enough for about a million changes.
	// Beyond it, the blocks that were built first are dropped.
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
type Index struct {
	building sync.Mutex // held while a block is read, so that concurrent reads do not repeat it

	mu      sync.Mutex
	sorted  []*block // by position; blocks may overlap
	byAge   []*block // the oldest first
	bytes   int
	expires *time.Timer
}

// Events answers a query from a history that is complete for the revisions from compacted to newest.
// Like any page, the result may end before newest without an event.
func (x *Index) Events(history History, compacted, newest int64, q mvcc.EventQuery) (*mvcc.EventPage, error) {
	everything := len(q.Key) == 0 && len(q.RangeEnd) == 0
	if everything || api.End(compacted-1).After(q.After) {
		return history(q)
	}
	// q.After advances over the leading blocks without a key of the range. The page then covers
	// the run of blocks that have one.
	at, built, run := q.After, 0, 0
	for run < readBlocks && built < readBlocks {
		b := x.find(at)
		if b == nil {
			var err error
			if b, err = x.build(history, at); err != nil {
				return nil, err
			}
			built++
		}
		if b == nil || b.through.Revision > newest {
			run++ // the end of the history is not a complete block
			break
		}
		at = b.through
		if b.keys.Overlaps(q.Key, q.RangeEnd) {
			run++
		} else if run > 0 {
			break
		} else {
			q.After = at
		}
	}
	x.keep()
	q.Changes = max(run, 1) * blockChanges
	return history(q)
}

// find returns a block with the change that follows a position, or nil.
func (x *Index) find(at api.Position) *block {
	x.mu.Lock()
	defer x.mu.Unlock()
	i := x.firstAfter(at)
	if i == 0 || !x.sorted[i-1].through.After(at) {
		return nil
	}
	return x.sorted[i-1]
}

// firstAfter returns the index of the first block that begins after a position.
func (x *Index) firstAfter(at api.Position) int {
	return sort.Search(len(x.sorted), func(i int) bool { return x.sorted[i].after.After(at) })
}

// build reads the block after a position. It returns nil if the history ends inside that block.
func (x *Index) build(history History, at api.Position) (*block, error) {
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
	page, err := history(mvcc.EventQuery{After: at, Changes: blockChanges, Heeded: record})
	if err != nil || !page.More {
		return nil, err
	}
	b = &block{after: at, through: page.Through, keys: keyblock.NewSet(keys)}
	x.add(b)
	return b, nil
}

func (x *Index) add(b *block) {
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
func (x *Index) keep() {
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
