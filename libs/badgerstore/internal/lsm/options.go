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

	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/libs/badgerstore/internal/sstable"
)

// Options configure a State.
type Options struct {
	Shape
	Logger       *slog.Logger
	Verification *sstable.Verification
	Space        *datadir.Space
	Budget       *background.Budget    // for merges and checkpoints; may be nil
	ScanOnly     func(key []byte) bool // selects keys that the key index leaves out; may be nil
	Head         sstable.HeadFunc      // for the summaries of tables; may be nil
}

// Shape is how a state holds its data. Tests vary it; zero fields take the defaults.
type Shape struct {
	MemTableBytes  int64 // a transaction takes 15% of it, and at least 1 MiB
	BaseTableBytes int64
	BaseLevelBytes int64 // of the last level, before there is another one above it
	BlockBytes     int
	NewTables      int    // how many of them wait before they are merged
	ReadyBytes     int    // writes of so many bytes are given to Badger as a table
	LongScanBytes  int64  // of values, after which a scan reads ahead; it switches to summaries no later
	HashMask       uint64 // of the key index; few bits cause collisions
}

// What a memtable takes in memory is about 1.3 times its size, and a table that
// is being built twice its size rounded up to a power of two.
//
// The memtable is the smallest that takes a value of MaxStateValueBytes
// and Badger's threshold for values.
const (
	defaultMemTableBytes  = 8 << 20
	defaultBaseTableBytes = 4 << 20
	defaultBaseLevelBytes = 128 << 20
	defaultBlockBytes     = 16 << 10
	DefaultNewTables      = 36
	defaultReadyBytes     = 2 << 20
	defaultLongScanBytes  = 8 << 20
)

// badger are the options of the state's database. Without compression Badger needs no
// block cache: the kernel's page cache serves the mapped tables, and the
// process stays small. Checksums of blocks are verified by Open and Scrub alone,
// since Badger skips a damaged block silently when it verifies while reading;
// the records carry their own.
//
// The level that new tables are merged into is large: with Badger's 10 MiB a
// small database would have two levels, and write all data once more.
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

// storedHead is o.Head for a key and a value as Badger has them.
func (o Options) storedHead(key, value []byte) []byte {
	if o.Head == nil || key[0] != statePrefix || len(value) < sumBytes {
		return nil
	}
	return o.Head(key[1:], value[sumBytes:])
}

// RemoveUnlisted removes the tables in dir that an unfinished merge has left.
func (o Options) RemoveUnlisted(dir string) error { return sstable.RemoveUnlisted(dir, o.badger(dir)) }

// openBadger opens a database. What an earlier process may have left in the page
// cache is made durable first, and read from the device again: what is read
// from now on may be acted upon. Tables are verified as verification says:
// Badger reads them in goroutines of its own, where damage would end the process.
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

// closePatience is how long a database may take to write out what it holds in
// memory; Badger itself tries forever where the disk does not let it. After an
// error nothing of that is needed.
const (
	closePatience       = 20 * time.Second
	closePatienceFailed = time.Second
)

// closeBadger fails with ErrNotClosed where Badger may go on working in this
// process.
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

// badgerLogger passes on Badger's reports; what it calls information is for
// debugging here.
type badgerLogger struct{ to *slog.Logger }

func (l *badgerLogger) Errorf(format string, args ...any) { l.to.Error(fmt.Sprintf(format, args...)) }

func (l *badgerLogger) Warningf(format string, args ...any) {
	l.to.Warn(fmt.Sprintf(format, args...))
}

func (l *badgerLogger) Infof(format string, args ...any) { l.to.Debug(fmt.Sprintf(format, args...)) }

func (l *badgerLogger) Debugf(string, ...any) {}
