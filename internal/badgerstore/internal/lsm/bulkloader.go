package lsm

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// bulkBufferBytes limits the data from State.Write that is buffered during a bulk load.
const bulkBufferBytes = 16 << 20

// BulkLoader loads sorted keys into a new state. It writes them directly to tables of the last
// level, without a write-ahead file or merges. Other writes to the state are buffered meanwhile; if
// they exceed bulkBufferBytes, the loader falls back to State.Write.
//
// The state must not be synced or scanned before Close returns. The loader and State.Write must be
// called from the same goroutine.
type BulkLoader struct {
	s          *State
	tableBytes int64
	verify     func(*table.Table) error // checks each table once it is written; may be nil
	next       *sstable.Builder         // nil after Close
	buf        []byte
	last       []byte // the last key written
	out        *sstable.Writer
}

// BulkLoad starts loading a state that is empty.
func (s *State) BulkLoad() *BulkLoader { return s.bulkLoad(nil) }

func (s *State) bulkLoad(verify func(*table.Table) error) *BulkLoader {
	opts := s.db.Opts()
	s.loader = &BulkLoader{s: s, tableBytes: opts.BaseTableSize, verify: verify, next: sstable.NewBuilder(opts, opts.BaseTableSize)}
	s.loader.out = sstable.NewWriter(s.loader.write)
	return s.loader
}

// Write adds keys, which must be greater than all previous ones.
func (l *BulkLoader) Write(muts []store.Mutation) error {
	if l.next == nil {
		return l.s.Write(muts)
	}
	if err := l.s.writable(); err != nil {
		return err
	}
	for i := range muts {
		m := &muts[i]
		if err := checkMutation(*m); err != nil {
			return fmt.Errorf("badgerstore: %w", err)
		} else if m.Delete || bytes.Compare(l.last, m.Key) >= 0 {
			return fmt.Errorf("badgerstore: bulk load: key %q is a delete, or is out of order after %q", m.Key, l.last)
		}
		l.last = append(l.last[:0], m.Key...)
		l.add(m)
		if l.next.Full() {
			l.cut()
		}
	}
	return nil
}

func (l *BulkLoader) add(m *store.Mutation) { l.buf = addTo(l.next, m, l.buf) }

// cut ends the current table.
func (l *BulkLoader) cut() {
	l.out.Add(l.next)
	l.next = sstable.NewBuilder(l.s.db.Opts(), l.tableBytes)
}

// write writes a table. After an error, the state accepts no more writes.
func (l *BulkLoader) write(builder *sstable.Builder) (*table.Table, error) {
	if err := l.s.pending.space.Require(datadir.WorkBytes); err != nil {
		return nil, l.s.fail(err)
	}
	builder.AddSummary(l.s.pending.compactor.summaryHead())
	made, err := sstable.Create(l.s.db, builder.Finish)
	if err == nil && l.verify != nil {
		err = l.verify(made)
	}
	return made, l.s.fail(err)
}

// Close adds the loaded tables to the state.
func (l *BulkLoader) Close() error {
	if l.next == nil {
		return nil
	}
	l.out.Add(l.next)
	made, err := l.wait()
	if err == nil {
		err = l.s.fail(l.s.addLast(made))
	}
	return errors.Join(err, sstable.Release(made))
}

// cancel deletes the loaded tables.
func (l *BulkLoader) cancel() error {
	made, err := l.wait()
	return errors.Join(err, sstable.Release(made))
}

// wait returns when all tables are written.
func (l *BulkLoader) wait() ([]*table.Table, error) {
	l.next, l.s.loader = nil, nil
	return l.out.Wait()
}

// addLast adds tables to the last level of the LSM tree. Every level except level 0 must be empty.
func (s *State) addLast(made []*table.Table) error {
	s.pending.compactor.mu.Lock()
	defer s.pending.compactor.mu.Unlock()
	levels := s.db.Levels()
	for _, l := range levels[1:] {
		if l.NumTables > 0 {
			return errors.New("badgerstore: cannot bulk load a state that already has tables")
		}
	}
	s.pending.begin(made)
	return s.pending.committer.replace(&mergeJob{to: len(levels) - 1}, made)
}
