package lsm

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4"
	badgeroptions "github.com/dgraph-io/badger/v4/options"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/system/background"
)

// Options configure a State.
type Options struct {
	Shape
	Logger       *slog.Logger
	Verification *sstable.Verification
	Space        *datadir.Space
	Budget       *background.Budget    // limits the pace of merges and checkpoints; may be nil
	ScanOnly     func(key []byte) bool // selects keys that the key index leaves out; may be nil
	Head         sstable.HeadFunc      // selects the part of each value that a table's summary keeps; may be nil
}

// Shape has the sizes that determine how a state stores its data. Tests vary them; zero fields take the defaults.
type Shape struct {
	MemTableBytes  int64 // a Badger transaction may use 15% of it, which must be at least 1 MiB
	BaseTableBytes int64
	BaseLevelBytes int64 // the size that the last level reaches before a level is added above it
	BlockBytes     int
	NewTables      int    // how many of them wait before they are merged
	ReadyBytes     int    // writes of so many bytes are given to Badger as a table
	LongScanBytes  int64  // of values, after which a scan reads ahead; it switches to summaries no later
	HashMask       uint64 // of the key index; few bits cause collisions
}

// A memtable takes about 1.3 times its size in memory. A table that is being built takes twice its size, rounded up to a power of
// two.
//
// The default memtable size is the smallest that is compatible with values of store.MaxStateValueBytes and with Badger's value
// threshold.
const (
	defaultMemTableBytes  = 8 << 20
	defaultBaseTableBytes = 4 << 20
	defaultBaseLevelBytes = 128 << 20
	defaultBlockBytes     = 16 << 10
	DefaultNewTables      = 36
	defaultReadyBytes     = 2 << 20
	defaultLongScanBytes  = 8 << 20
)

// badger returns the options of the state's Badger database. Compression is off, so Badger needs no block cache: the kernel's
// page cache serves the mapped tables, and the process stays small. Badger's verification of block checksums during reads is off,
// because Badger would silently skip a corrupt block. Instead, Open, Scrub and merges verify the blocks, and each value has a
// checksum of its own.
//
// The base level, into which level 0 is merged, is large. With Badger's default of 10 MiB, even a small database would have two
// levels below level 0, and would write all data once more.
func (o Options) badger(dir string) badger.Options {
	return badger.DefaultOptions(dir).
		WithLogger(&badgerLogger{o.Logger.With("dir", dir)}).
		WithMemTableSize(cmp.Or(o.MemTableBytes, defaultMemTableBytes)).
		WithNumMemtables(2).
		WithBaseTableSize(cmp.Or(o.BaseTableBytes, defaultBaseTableBytes)).
		WithBlockSize(cmp.Or(o.BlockBytes, defaultBlockBytes)).
		WithNumLevelZeroTables(cmp.Or(o.NewTables, DefaultNewTables)).
		WithNumLevelZeroTablesStall(math.MaxInt32). // see stall.go
		WithBaseLevelSize(cmp.Or(o.BaseLevelBytes, defaultBaseLevelBytes)).
		WithNumCompactors(0). // see compactor
		WithValueThreshold(1 << 20).
		WithValueLogFileSize(16 << 20).
		WithCompression(badgeroptions.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithChecksumVerificationMode(badgeroptions.NoVerification).
		WithSyncWrites(false).
		WithDetectConflicts(false).
		WithMetricsEnabled(false)
}

// storedHead calls o.Head for a key and a value in their stored form, with prefix and checksum.
func (o Options) storedHead(key, value []byte) []byte {
	if o.Head == nil || key[0] != statePrefix || len(value) < sumBytes {
		return nil
	}
	return o.Head(key[1:], value[sumBytes:])
}

// RemoveUnlisted removes the tables in dir that an unfinished merge has left.
func (o Options) RemoveUnlisted(dir string) error { return sstable.RemoveUnlisted(dir, o.badger(dir)) }

// openBadger opens a database. It first syncs whatever an earlier process may have left in the page cache, so that the node never
// acts on data that is not durable. It also verifies the tables, to the extent that v requires, before Badger opens them. The
// reason is that Badger reads tables in its own goroutines, where a panic due to corruption would end the process.
func openBadger(opts badger.Options, v *sstable.Verification) (db *badger.DB, err error) {
	dir := opts.Dir
	defer func() {
		if r := recover(); r != nil {
			err = errors.Join(datadir.Unreadable(dir, fmt.Errorf("the database cannot be opened: %s", datadir.FirstLine(r))), datadir.ErrNotClosed)
		}
	}()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("badgerstore: create %s: %w", dir, err)
	}
	if err := removeEmptyFiles(dir); err != nil {
		return nil, err
	}
	if err := syncLeftFiles(dir); err != nil {
		return nil, err
	}
	tables, err := sstable.ListedTables(dir, opts)
	if err != nil {
		return nil, err
	}
	if err := v.Check(dir, tables); err != nil {
		return nil, err
	}
	if err := removeStaleMemtables(opts, tables); err != nil {
		return nil, err
	}
	db, err = badger.OpenManaged(opts)
	if err != nil {
		return nil, datadir.Unreadable(dir, err)
	}
	return db, nil
}

// closePatience is how long closing a database may take to flush its memtables. Badger itself would retry forever on a failing
// disk. If the state has already failed, the flush is not needed, and the shorter closePatienceFailed applies.
const (
	closePatience       = 20 * time.Second
	closePatienceFailed = time.Second
)

// closeBadger calls shut to close a database. If that fails or times out, it returns ErrNotClosed, because Badger may still be
// running in this process.
func closeBadger(dir string, shut func() error, failed bool) error {
	patience := closePatience
	if failed {
		patience = closePatienceFailed
	}
	closed := make(chan error, 1)
	go func() {
		var err error
		defer func() { closed <- err }()
		defer datadir.Guard(dir, &err)
		err = shut()
	}()
	select {
	case err := <-closed:
		if err != nil {
			return fmt.Errorf("%w: %s: %w", datadir.ErrNotClosed, dir, err)
		}
		return nil
	case <-time.After(patience):
		return fmt.Errorf("%w: %s: timed out after %s", datadir.ErrNotClosed, dir, patience)
	}
}

// badgerLogger passes Badger's log messages to slog. Badger's info level becomes the debug level.
type badgerLogger struct{ to *slog.Logger }

func (l *badgerLogger) Errorf(format string, args ...any) { l.to.Error(fmt.Sprintf(format, args...)) }

func (l *badgerLogger) Warningf(format string, args ...any) {
	l.to.Warn(fmt.Sprintf(format, args...))
}

func (l *badgerLogger) Infof(format string, args ...any) { l.to.Debug(fmt.Sprintf(format, args...)) }

func (l *badgerLogger) Debugf(string, ...any) {}
