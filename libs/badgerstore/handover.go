package badgerstore

import (
	"errors"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/core/store"
)

// settle returns when Badger has all writes.
func (p *pending) settle(db *badger.DB) error {
	p.handing.Lock()
	defer p.handing.Unlock()
	return p.handOver(db)
}

// handOver gives Badger what there is; handing is locked. After an error the
// writes stay readable.
func (p *pending) handOver(db *badger.DB) error {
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
	if p.failed = p.space.demand(workBytes + 2*uint64(p.old.bytes)); p.failed != nil {
		return p.failed
	}
	if p.failed = p.give(db); p.failed != nil {
		return p.failed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.old.reset()
	return nil
}

// give has Badger take the old writes: many as a table, without its log and its memtable,
// which cost more than all else. Badger drops a deletion that it has merged down, and
// relies on what it hides being no higher: what the memtable has becomes a table before.
func (p *pending) give(db *badger.DB) (err error) {
	defer p.merger.look()
	// A checkpoint in a stream of writes finds few of them. For those, a memtable would be begun
	// and become as small a table right after.
	many, streams := p.old.bytes >= p.ready, p.many
	if p.many = many; !many && !streams {
		p.loaded = true
		p.merger.awaitRoom(memtableSlack)
		err = p.committer.write(func() (err error) {
			p.room, err = p.old.load(db, p.room[:0])
			return err
		})
		p.places.loaded(p.old)
		return err
	}
	if p.loaded {
		if err := p.retire(); err != nil {
			return err
		}
		p.loaded = false
	}
	p.merger.awaitRoom(0)
	made, err := newTable(db, p.old)
	if err != nil {
		return err
	}
	return errors.Join(p.giveTable(made), made.DecrRef())
}

func (p *pending) giveTable(made *table.Table) error {
	if p.old.late {
		p.places.loaded(p.old)
	} else if err := p.places.written(made); err != nil {
		return err
	}
	err := p.committer.add(made)
	if err != nil {
		p.places.forget([]*table.Table{made})
	}
	return err
}

// reset forgets the writes, and keeps their room for others if there may be as many.
func (ws *writes) reset() {
	if ws.bytes > 2*handOverBytes || cap(ws.list) > 8*len(ws.list) {
		*ws = *newWrites()
		return
	}
	clear(ws.at)
	clear(ws.list)
	*ws = writes{at: ws.at, list: ws.list[:0], tree: newSortedWrites()}
}

// load writes to Badger, which copies keys and values. They are put together in
// room, which is returned for further use.
func (ws *writes) load(db *badger.DB, room []byte) ([]byte, error) {
	batch := db.NewManagedWriteBatch()
	defer batch.Cancel()
	entries := make([]badger.Entry, len(ws.list))
	room = slices.Grow(room, ws.bytes)
	for i := range ws.list {
		m := &ws.list[i].Mutation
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

// storedBytes is the size of what Badger gets of a mutation.
func storedBytes(m *store.Mutation) int {
	n := 1 + len(m.Key)
	if !m.Delete {
		n += sumBytes + len(m.Value)
	}
	return n
}
