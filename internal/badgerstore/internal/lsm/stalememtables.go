package lsm

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"

	"github.com/dgraph-io/badger/v4"
	badgeroptions "github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/skl"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// Badger keeps the file of a flushed memtable until the last iterator over it closes, and replays
// every file that it finds at startup. A stale file would put old versions above the tombstones
// that hide them, or bring them back after a merge has dropped both.

// removeFlushedMemtables removes all memtable files except that of the active memtable. No flush may be pending.
func removeFlushedMemtables(dir string) error {
	numbers, err := memNumbers(dir)
	if err != nil || len(numbers) == 0 {
		return err
	}
	return removeMemtables(dir, numbers[:len(numbers)-1])
}

func removeMemtables(dir string, numbers []int) error {
	for _, n := range numbers {
		if err := os.Remove(memPath(dir, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("badgerstore: remove a flushed memtable: %w", err)
		}
	}
	return nil
}

// removeStaleMemtables removes the files of flushed memtables from a closed database. Earlier
// releases merged tables without removing them first.
func removeStaleMemtables(opts badger.Options, tables []uint64) error {
	numbers, err := memNumbers(opts.Dir)
	if err != nil || len(numbers) == 0 || len(tables) == 0 {
		return err
	}
	var flushed progress
	for _, id := range tables {
		if err := flushed.addTable(table.NewFilename(id, opts.Dir)); err != nil {
			return datadir.Unreadable(opts.Dir, err)
		}
	}
	var stale []int
	for i, n := range numbers {
		file, full, err := memtableProgress(memPath(opts.Dir, n), opts.MemTableSize)
		switch {
		case err != nil:
			return datadir.Unreadable(opts.Dir, err)
		case file.mark > flushed.mark: // memtables are flushed in order, so neither this one nor any later one is flushed
			return removeMemtables(opts.Dir, stale)
		case file.mark > 0: // this memtable is flushed, and so is every earlier one
			stale = slices.Clone(numbers[:i+1])
		case full && flushed.mark == 0: // keep the file: it may be part of a snapshot, whose versions come in any order
		case file.version > 0 && file.version < flushed.version:
			// Tables receive versions in the order of the Raft log. So this memtable has either been flushed, or holds replayed
			// versions that the tables already have.
			stale = append(stale, n)
		}
	}
	return removeMemtables(opts.Dir, stale)
}

// progress describes how recent a set of table or memtable files is: the highest sync counter (see markKey) and the highest
// version in them.
type progress struct{ mark, version uint64 }

func (p *progress) addTable(path string) (err error) {
	file, err := z.OpenMmapFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, z.Munmap(file.Data), file.Fd.Close()) }()
	t, err := table.OpenTable(file, table.Options{ChkMode: badgeroptions.OnBlockRead})
	if err != nil {
		return err
	}
	p.version = max(p.version, t.MaxVersion())
	it, newest := t.NewIterator(table.NOCACHE), y.KeyWithTs([]byte(markKey), math.MaxUint64)
	it.Seek(newest)
	if it.Valid() && y.SameKey(it.Key(), newest) {
		p.mark = max(p.mark, y.ParseTs(it.Key()))
	}
	return it.Close()
}

// memtableProgress returns the highest sync counter and version in a memtable's file, and whether the memtable may have reached
// its capacity.
func memtableProgress(path string, capacity int64) (p progress, full bool, err error) {
	file, err := z.OpenMmapFile(path, os.O_RDONLY, 0)
	if err != nil {
		return p, false, err
	}
	for r := range memRecords(file.Data) {
		capacity -= int64(r.Size + skl.MaxNodeSize)
		if string(r.Key) == markKey {
			p.mark = max(p.mark, r.Version)
		} else if r.Key[0] == statePrefix {
			p.version = max(p.version, r.Version)
		}
	}
	return p, capacity <= 0, errors.Join(z.Munmap(file.Data), file.Fd.Close())
}
