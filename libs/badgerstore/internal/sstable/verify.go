package sstable

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/badgerstore/internal/datadir"
)

// Verification is of what a process finds in a data directory. Of a small
// state Open verifies all; of a larger one what Badger reads of each table
// when it opens it, and Scrub the rest while the node serves.
//
// Badger reads tables in goroutines of its own, where damage ends the process. So until all
// is verified the file UNVERIFIED is in the directory, with a byte for every process in a row
// that ended before that and was not closed. After three of them Open
// verifies all before Badger reads anything.
type Verification struct {
	path        string
	unfinished  int   // processes in a row
	atOnceBytes int64 // of the tables of a state that is verified by Open
	Pending     atomic.Bool
}

// UnfinishedMost is how many processes may have ended, by a kill most likely, before
// Open takes the time to verify all.
const UnfinishedMost = 2

func NewVerification(dir string, atOnceBytes int64) *Verification {
	v := &Verification{path: filepath.Join(dir, "UNVERIFIED"), atOnceBytes: atOnceBytes}
	switch info, err := os.Stat(v.path); {
	case err == nil:
		v.unfinished = int(info.Size())
	case !errors.Is(err, fs.ErrNotExist):
		v.unfinished = UnfinishedMost + 1
	}
	if v.unfinished > UnfinishedMost {
		v.atOnceBytes = math.MaxInt64
	}
	return v
}

// Check verifies tables of a database in dir as far as it must be done before
// Badger opens them.
func (v *Verification) Check(dir string, tables []uint64) error {
	var bytes int64
	for _, number := range tables {
		info, err := os.Stat(table.NewFilename(number, dir))
		if err != nil {
			return datadir.Missing(table.NewFilename(number, dir), "table "+table.IDToFilename(number), err)
		}
		bytes += info.Size()
	}
	whole := bytes <= v.atOnceBytes
	if !whole && !v.Pending.Swap(true) {
		if err := errors.Join(os.WriteFile(v.path, make([]byte, v.unfinished+1), 0o600), datadir.SyncDir(filepath.Dir(v.path))); err != nil {
			return fmt.Errorf("badgerstore: record that verification is pending: %w", err)
		}
	}
	return CheckTables(dir, tables, whole, nil)
}

// Done is called when all was verified.
func (v *Verification) Done() error {
	v.Pending.Store(false)
	return v.Forget()
}

// Forget is called when this process will not end by damage any more.
func (v *Verification) Forget() error {
	if err := os.Remove(v.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("badgerstore: record that verification is complete: %w", err)
	}
	return nil
}
