package lsm

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/core/store"
)

// SnapshotLoader loads the versions of a Raft snapshot into a new state. Every release sends the versions in the reverse of
// Badger's order. So the loader buffers enough versions for one table, and then writes them in reverse to a table of the last
// level. It divides the versions of one key among tables as splitter does.
//
// If a version does not arrive in the reverse of Badger's order, the loader falls back to State.Write for the rest of the
// snapshot.
type SnapshotLoader struct {
	bulk     *BulkLoader
	versions uint64 // the number of versions passed to Write
	unsorted bool

	buffer []store.Mutation // not empty after the first version, until the bulk load ends
	bytes  int64            // the size of buffer
	// The versions of the last key begin at buffer[keyStart], and take keyBytes.
	keyStart int
	keyBytes int64
	split    bool // the last key has so many versions that they get tables of their own: see splitter
}

// LoadSnapshot starts loading a state that is empty.
func (s *State) LoadSnapshot() *SnapshotLoader {
	return &SnapshotLoader{bulk: s.bulkLoad(func(t *table.Table) (err error) {
		defer datadir.Guard(s.dir, &err)
		if err := sstable.VerifyBlocks(t); err != nil {
			return datadir.Corruptf(s.dir, "%v", err)
		}
		return nil
	})}
}

// Write adds versions.
func (l *SnapshotLoader) Write(muts []store.Mutation) error {
	s := l.bulk.s
	if err := s.writable(); err != nil {
		return err
	}
	l.versions += uint64(len(muts))
	for ; len(muts) > 0 && !l.unsorted; muts = muts[1:] {
		if err := checkMutation(muts[0]); err != nil {
			return fmt.Errorf("badgerstore: %w", err)
		}
		if n := len(l.buffer); n > 0 && compareVersions(&muts[0], &l.buffer[n-1]) >= 0 {
			l.unsorted = true
			if err := l.endBulkLoad(); err != nil {
				return err
			}
			break
		}
		l.add(muts[0])
	}
	if len(muts) == 0 {
		return nil
	}
	return s.Write(muts)
}

func (l *SnapshotLoader) add(m store.Mutation) {
	switch n := len(l.buffer); {
	case n == 0 || !bytes.Equal(m.Key, l.buffer[n-1].Key):
		if l.split || l.bytes >= l.bulk.tableBytes {
			l.flush()
		}
		l.keyStart, l.keyBytes, l.split = len(l.buffer), 0, false
	case l.keyBytes >= l.bulk.tableBytes:
		l.writeTable(l.buffer[:l.keyStart])
		l.buffer = slices.Delete(l.buffer, 0, l.keyStart)
		l.flush()
		l.keyStart, l.keyBytes, l.split = 0, 0, true
	}
	size := int64(versionOverhead + storedBytes(&m))
	l.buffer, l.bytes, l.keyBytes = append(l.buffer, m), l.bytes+size, l.keyBytes+size
}

// flush makes a table of the buffer.
func (l *SnapshotLoader) flush() {
	l.writeTable(l.buffer)
	clear(l.buffer)
	l.buffer, l.bytes = l.buffer[:0], 0
}

func (l *SnapshotLoader) writeTable(versions []store.Mutation) {
	if len(versions) == 0 {
		return
	}
	for i := range slices.Backward(versions) {
		l.bulk.add(&versions[i])
	}
	l.bulk.cut()
}

func (l *SnapshotLoader) endBulkLoad() error {
	l.flush()
	return l.bulk.Close()
}

// Finish makes the state durable, and verifies that it has all versions.
func (l *SnapshotLoader) Finish() error {
	s := l.bulk.s
	if err := cmp.Or(l.endBulkLoad(), s.writable()); err != nil {
		return err
	}
	stored, err := l.count()
	if err != nil {
		return err
	}
	if stored != l.versions {
		return fmt.Errorf("badgerstore: %s: %d versions were received, %d can be read: %w", s.dir, l.versions, stored, store.ErrCorrupt)
	}
	return s.Sync()
}

// count returns the number of versions in the state. It reads them back, unless all are in tables
// that were verified as they were written.
func (l *SnapshotLoader) count() (n uint64, err error) {
	if !l.unsorted {
		tables, err := l.bulk.s.Tables()
		for _, t := range tables {
			n += uint64(t.KeyCount)
		}
		return n, err
	}
	view, err := l.bulk.s.Read(math.MaxUint64)
	if err != nil {
		return 0, err
	}
	defer view.Close()
	err = view.Versions(func(store.Mutation) error {
		n++
		return nil
	})
	return n, err
}
