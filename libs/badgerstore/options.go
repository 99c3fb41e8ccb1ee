package badgerstore

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4"
	badgeroptions "github.com/dgraph-io/badger/v4/options"
)

// options is what log and state are opened with.
type options struct {
	tuning
	minFreeBytes uint64
	logger       *slog.Logger
	verification *verification
	space        *space
}

// tuning is what the tests vary; zero fields take the values of newOptions.
type tuning struct {
	state        shape
	segmentBytes int64  // of the log
	tailBytes    uint64 // of the cache of recent log entries
	atOnceBytes  int64  // of tables that Open verifies
	hashed       uint64 // see places
	free         func(dir string) (uint64, error)
}

// shape is how a state holds its data.
type shape struct {
	memTableBytes  int64 // a transaction takes 15% of it, and at least 1 MiB
	baseTableBytes int64
	baseLevelBytes int64 // of the last level, before there is another one above it
	blockBytes     int
	newTables      int // how many of them wait before they are merged
	readyBytes     int // writes of so many bytes are given to Badger as a table
}

// smallDiskBytes is the size of a disk of which the log's files, and tables that wait to be
// merged, are not to take too much.
const smallDiskBytes = 2 << 30

// Default sizes. See shape and tuning.
const (
	defaultMemTableBytes  = 8 << 20
	defaultBaseTableBytes = 4 << 20
	defaultBaseLevelBytes = 128 << 20
	defaultBlockBytes     = 16 << 10
	defaultNewTables      = 36
	defaultReadyBytes     = 3 << 20
	defaultSegmentBytes   = 16 << 20
	defaultTailBytes      = 4 << 20
	defaultAtOnceBytes    = 64 << 20
)

// What a memtable takes in memory is about 1.3 times its size, and a table that
// is being built twice its size rounded up to a power of two.
//
// The memtable is the smallest that takes a value of MaxStateValueBytes
// and Badger's threshold for values.
//
// Merging takes a core or more for a moment. Nodes write the same, so each waits for another
// number of tables: a majority is seldom merging at once.
func newOptions(cfg Config) options {
	o := options{tuning: cfg.tune, minFreeBytes: cfg.MinFreeBytes, logger: cfg.Logger, space: &space{dir: cfg.Dir, free: freeBytes}}
	newTables := defaultNewTables
	segmentBytes := int64(defaultSegmentBytes)
	if size, err := DiskBytes(cfg.Dir); err == nil && size < smallDiskBytes {
		newTables /= 3
		segmentBytes /= 4
	}
	newTables += int(cfg.Identity.NodeID % 7)
	o.state.orElse(shape{
		memTableBytes: defaultMemTableBytes, baseTableBytes: defaultBaseTableBytes, baseLevelBytes: defaultBaseLevelBytes,
		blockBytes: defaultBlockBytes, newTables: newTables, readyBytes: defaultReadyBytes,
	})
	orElse(&o.segmentBytes, segmentBytes)
	orElse(&o.tailBytes, defaultTailBytes)
	orElse(&o.atOnceBytes, defaultAtOnceBytes)
	orElse(&o.hashed, math.MaxUint64)
	orElse(&o.minFreeBytes, workBytes)
	if o.free != nil {
		o.space.free = o.free
	}
	if o.logger == nil {
		o.logger = slog.New(slog.DiscardHandler)
	}
	return o
}

func (s *shape) orElse(def shape) {
	orElse(&s.memTableBytes, def.memTableBytes)
	orElse(&s.baseTableBytes, def.baseTableBytes)
	orElse(&s.baseLevelBytes, def.baseLevelBytes)
	orElse(&s.blockBytes, def.blockBytes)
	orElse(&s.newTables, def.newTables)
	orElse(&s.readyBytes, def.readyBytes)
}

func orElse[T comparable](p *T, def T) {
	var zero T
	if *p == zero {
		*p = def
	}
}

// badger are the options of the state's database. Without compression Badger needs no
// block cache: the kernel's page cache serves the mapped tables, and the
// process stays small. Checksums of blocks are verified by Open and Scrub alone,
// since Badger skips a damaged block silently when it verifies while reading;
// the records carry their own.
//
// The level that new tables are merged into is large: with Badger's 10 MiB a
// small database would have two levels, and write all data once more.
func (o options) badger(dir string) badger.Options {
	s := o.state
	b := badger.DefaultOptions(dir).
		WithLogger(&badgerLogger{o.logger.With("dir", dir)}).
		WithMemTableSize(s.memTableBytes).
		WithNumMemtables(2).
		WithBaseTableSize(s.baseTableBytes).
		WithBlockSize(s.blockBytes).
		WithNumLevelZeroTables(s.newTables).
		WithNumLevelZeroTablesStall(math.MaxInt32). // see stall.go
		WithBaseLevelSize(s.baseLevelBytes).
		WithNumCompactors(0). // see merger
		WithValueThreshold(1 << 20).
		WithValueLogFileSize(16 << 20).
		WithCompression(badgeroptions.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithChecksumVerificationMode(badgeroptions.NoVerification).
		WithSyncWrites(false).
		WithDetectConflicts(false).
		WithMetricsEnabled(false)
	return b
}

// openBadger opens a database. What an earlier process may have left in the page
// cache is made durable first, and read from the device again: what is read
// from now on may be acted upon. Tables are verified as verification says:
// Badger reads them in goroutines of its own, where damage would end the process.
func openBadger(opts badger.Options, v *verification) (db *badger.DB, err error) {
	dir := opts.Dir
	defer func() {
		if r := recover(); r != nil {
			err = errors.Join(corruptf(dir, "the files are damaged: %v", firstLine(r)), ErrNotClosed)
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
	tables, err := listedTables(dir, opts)
	if err != nil {
		return nil, err
	}
	if err := v.check(dir, tables); err != nil {
		return nil, err
	}
	if err := removeStaleMemtables(opts, tables); err != nil {
		return nil, err
	}
	db, err = badger.OpenManaged(opts)
	if err != nil {
		return nil, unreadable(dir, err)
	}
	return db, nil
}

// closePatience is how long a database may take to write out what it holds in
// memory; Badger itself tries for ever where the disk does not let it. After an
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
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	closed := make(chan error, 1)
	go func() {
		var err error
		defer func() { closed <- err }()
		defer guard(dir, &err)
		err = shut()
	}()
	select {
	case err := <-closed:
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrNotClosed, dir, err)
		}
		return nil
	case <-timeout.C:
		return fmt.Errorf("%w: %s: not within %s", ErrNotClosed, dir, patience)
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
