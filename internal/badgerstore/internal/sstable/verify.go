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

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// Verification decides how much of a state's tables is verified at startup. Open verifies a small state completely. Of a larger
// state, it verifies only the parts that Badger reads when it opens a table, and Scrub verifies the rest while the node serves.
//
// Badger reads tables in its own goroutines, where corruption crashes the process. To avoid a crash loop, the file UNVERIFIED
// exists until everything is verified. The file's size counts the consecutive processes that ended without a clean shutdown while
// verification was incomplete. After three such processes, Open verifies everything before Badger reads anything.
type Verification struct {
	path        string
	unfinished  int   // the consecutive processes that ended before verification was complete
	atOnceBytes int64 // the largest total size of tables that Open verifies completely
	Pending     atomic.Bool
}

// UnfinishedMost is how many consecutive processes may end before verification is complete, most likely because they were killed.
// After more than that, Open takes the time to verify everything.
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

// Check performs the verification that must precede Badger's opening of the tables in dir.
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

// Done records that all tables have been verified.
func (v *Verification) Done() error {
	v.Pending.Store(false)
	return v.Forget()
}

// Forget removes the file UNVERIFIED. It is called once corruption can no longer crash this process: after verification, or at a
// clean shutdown.
func (v *Verification) Forget() error {
	if err := os.Remove(v.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("badgerstore: record that verification is complete: %w", err)
	}
	return nil
}
