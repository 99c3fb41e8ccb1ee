package lsm

import (
	"context"
	"errors"
	"runtime/trace"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Flush returns when Badger has all buffered writes. It does not make them durable.
func (s *State) Flush() error {
	s.pending.flushes.Add(1)
	defer s.pending.flushes.Add(-1)
	s.pending.handing.Lock()
	defer s.pending.handing.Unlock()
	return s.fail(s.pending.flushLocked(s.db, noPause))
}

// flushLocked passes the buffered writes to Badger. The caller holds p.handing. After an error, the writes stay readable in the
// buffer. flushLocked calls pause after every flushSlice writes.
func (p *pending) flushLocked(db *badger.DB, pause func()) error {
	if p.failed != nil {
		return p.failed
	}
	p.mu.Lock()
	if len(p.young.list) == 0 {
		p.mu.Unlock()
		return nil
	}
	p.old, p.young = p.young, p.old
	p.newest = max(p.newest, p.old.newest)
	p.mu.Unlock()
	bytes := uint64(p.old.bytes)
	if p.old.bytes < p.ready {
		bytes *= 2 // the writes take space in the memtable, and again in its table
	}
	p.failed = p.space.Require(datadir.WorkBytes + bytes)
	if p.failed != nil {
		return p.failed
	}
	p.failed = p.ingest(db, pause)
	if p.failed != nil {
		return p.failed
	}
	// Drop the version cache, because a write whose timestamp is not above those already in Badger ("late" or "tied", see
	// pending.add) may have replaced a cached version. Old cache entries would also keep the heap fragmented.
	p.versions.Store(newVersionCache())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.old.reset()
	return nil
}

// ingest passes the write buffer p.old to Badger. A large batch is written directly as a table, which avoids the cost of the
// write-ahead file and the memtable. In that case the memtable is flushed first, because merges drop tombstones on the assumption
// that no older version is in a higher level.
func (p *pending) ingest(db *badger.DB, pause func()) (err error) {
	defer trace.StartRegion(context.Background(), "flush").End()
	defer p.compactor.notify()
	// Under sustained load, a checkpoint flushes a small batch that follows a large one. That small batch is written directly as
	// a table too, because a new memtable would only be flushed again right away.
	many, streaming := p.old.bytes >= p.ready, p.many
	p.many = many
	if !many && !streaming {
		p.loaded = true
		p.compactor.awaitRoom()
		err = p.committer.write(func() (err error) {
			for from := 0; from < len(p.old.list) && err == nil; from += flushSlice {
				if from > 0 {
					pause()
				}
				p.room, err = load(db, p.old.list[from:min(from+flushSlice, len(p.old.list))], p.room[:0])
			}
			return err
		})
		p.index.AddWrites(p.old.versions)
		return err
	}
	if p.loaded {
		if err := p.rotateMemtable(); err != nil {
			return err
		}
		p.loaded = false
	}
	p.compactor.awaitRoom()
	made, err := newTable(db, p.old, p.compactor.summaryHead(), pause)
	if err != nil {
		return err
	}
	return errors.Join(p.ingestTable(made), made.DecrRef())
}

func (p *pending) ingestTable(made *table.Table) error {
	if p.old.late || p.old.tied {
		p.index.AddWrites(p.old.versions)
	} else if err := p.index.AddTable(made); err != nil {
		return err
	}
	err := p.committer.add(made)
	if err != nil {
		p.index.RemoveTables(made)
	}
	return err
}

// versions yields the key and timestamp of each write.
func (ws *writes) versions(yield func([]byte, store.TS) bool) {
	for i := range ws.list {
		if !yield(ws.list[i].Key, ws.list[i].TS) {
			return
		}
	}
}

// reset empties the buffer, and keeps its memory unless it is oversized.
func (ws *writes) reset() {
	if ws.bytes > 2*handOverBytes || cap(ws.list) > 8*len(ws.list) {
		*ws = *newWrites()
		return
	}
	clear(ws.index)
	clear(ws.list)
	*ws = writes{index: ws.index, list: ws.list[:0], tree: newSortedWrites()}
}

// load writes a list of writes to Badger's memtable. It encodes keys and values in the buffer room, which it returns for reuse.
func load(db *badger.DB, list []write, room []byte) ([]byte, error) {
	batch := db.NewManagedWriteBatch()
	defer batch.Cancel()
	entries := make([]badger.Entry, len(list))
	for i := range list {
		m := &list[i].Mutation
		start := len(room)
		room = append(append(room, statePrefix), m.Key...)
		key, value := room[start:], len(room)
		var err error
		if m.Delete {
			err = batch.DeleteAt(key, uint64(m.TS))
		} else {
			room = appendSealed(room, m)
			entries[i] = badger.Entry{Key: key, Value: room[value:]}
			err = batch.SetEntryAt(&entries[i], uint64(m.TS))
		}
		if err != nil {
			return nil, err
		}
	}
	return room, batch.Flush()
}

// storedBytes is the encoded size of a mutation.
func storedBytes(m *store.Mutation) int {
	n := 1 + len(m.Key)
	if !m.Delete {
		n += sumBytes + len(m.Value)
	}
	return n
}
