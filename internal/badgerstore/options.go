package badgerstore

import (
	"cmp"
	"log/slog"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/raftlog"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
)

// options is what log and state are opened with.
type options struct {
	lsm.Options
	log          raftlog.Options
	minFreeBytes uint64
	rollBack     bool
}

// tuning is what the tests vary; zero fields take the defaults.
type tuning struct {
	state        lsm.Shape
	segmentBytes int64  // of the log
	tailBytes    uint64 // of the cache of recent log entries
	atOnceBytes  int64  // of tables that Open verifies
	free         func(dir string) (uint64, error)
}

// smallDiskBytes is the size of a disk of which the log's files, and tables that wait to be
// merged, are not to take too much.
const smallDiskBytes = 2 << 30

const (
	defaultSegmentBytes = 16 << 20
	defaultTailBytes    = 1 << 20
	defaultAtOnceBytes  = 64 << 20
)

// Merging takes a core or more for a moment. Nodes write the same, so each waits for another
// number of tables: a majority is seldom merging at once.
func newOptions(cfg Config) (o options) {
	newTables, segmentBytes := lsm.DefaultNewTables, int64(defaultSegmentBytes)
	if size, err := DiskBytes(cfg.Dir); err == nil && size < smallDiskBytes {
		newTables /= 3
		segmentBytes /= 4
	}
	o.Shape, o.ScanOnly, o.Head, o.rollBack = cfg.tune.state, cfg.ScanOnly, cfg.Head, cfg.RollBack
	o.Budget = cfg.Budget
	o.NewTables = cmp.Or(o.NewTables, newTables+int(cfg.Identity.NodeID%7))
	o.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	o.Verification = sstable.NewVerification(cfg.Dir, cmp.Or(cfg.tune.atOnceBytes, defaultAtOnceBytes))
	o.Space = &datadir.Space{Dir: cfg.Dir, Free: datadir.FreeBytes, KeepFree: cfg.KeepFreeBytes}
	if cfg.tune.free != nil {
		o.Space.Free = cfg.tune.free
	}
	o.log = raftlog.Options{SegmentBytes: cmp.Or(cfg.tune.segmentBytes, segmentBytes), TailBytes: cmp.Or(cfg.tune.tailBytes, defaultTailBytes), Space: o.Space}
	o.minFreeBytes = cmp.Or(cfg.MinFreeBytes, datadir.WorkBytes)
	return o
}
