package lsm

import (
	"context"
	"errors"
	"log/slog"
	"runtime/trace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/keyindex"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/sstable"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// mergeRetry is the delay after a failed merge.
	mergeRetry = time.Second
	// mergeKeeps is how much reserved disk space (see datadir.Space) a non-urgent merge leaves for writes and for the next start.
	mergeKeeps = datadir.WorkBytes
	// summaryFreeBytes is the disk space that must be free, beyond Space.KeepFree, for a new table to get a summary (a compact
	// copy of its keys; see package sstable).
	summaryFreeBytes = 1 << 30
)

// compactor merges tables in place of Badger's compactors, which have several drawbacks. They poll 40 times a second, which costs
// CPU when idle. They write through memory maps, which costs time, and run several merges at once, which costs memory. They also
// merge level 0 into itself, and may then drop a tombstone while the value that the tombstone hides is in a concurrent merge.
type compactor struct {
	db    *badger.DB
	dir   string
	space *datadir.Space
	// budget limits the pace of merges. It is nil during rollBack, which must not be slowed down because startup waits for it.
	budget *background.Budget
	logger *slog.Logger
	index  *keyindex.Index
	head   sstable.HeadFunc
	floor  atomic.Uint64 // no reader needs the state as of an earlier timestamp: see State.floor
	// fail is called when a table is corrupt or the disk has failed. Merging then stops.
	fail func(error)
	wake wait.Signal
	stop chan struct{}
	mu   sync.Mutex // one merge at a time

	committer *committer
	progress  *sync.Cond // wakes stalled writers: see awaitRoom
	exited    bool       // guarded by progress.L
	sleep     func(time.Duration)
}

func newCompactor(committer *committer, opts Options, index *keyindex.Index) *compactor {
	c := &compactor{
		db: committer.db, dir: committer.db.Opts().Dir, space: opts.Space, logger: opts.Logger, index: index, head: opts.storedHead, committer: committer,
		wake: wait.NewSignal(), stop: make(chan struct{}), progress: sync.NewCond(new(sync.Mutex)), sleep: time.Sleep,
	}
	c.notify()
	return c
}

// notify makes the compactor check for work.
func (c *compactor) notify() { c.wake.Notify() }

func (c *compactor) run() {
	defer c.wakeWriters(true)
	warned := false // a lack of space has been logged
	for {
		select {
		case <-c.wake:
		case <-c.stop:
			return
		}
		for {
			level := c.fullest()
			if level < 0 {
				break
			}
			keep := uint64(mergeKeeps)
			if !c.hasRoom(0) {
				keep = 0 // writes are stalled until this merge is done
			}
			err := c.mergePicked(level, keep, c.picker())
			switch {
			case err == nil:
				warned = false
				continue
			case c.committer.err() != nil: // the state has failed
				return
			case errors.Is(err, datadir.ErrNoSpace):
				if !warned {
					c.logger.Warn("merging tables is waiting for disk space", "dir", c.dir, "err", err)
				}
				warned = true
			case datadir.IsFatal(err):
				c.fail(err)
				return
			case !errors.Is(err, errStopped):
				c.logger.Warn("merging tables failed; retrying", "dir", c.dir, "err", err)
			}
			select {
			case <-time.After(mergeRetry):
			case <-c.stop:
				return
			}
		}
	}
}

// fullest returns the level that most needs a merge, or -1.
func (c *compactor) fullest() int {
	level, most := -1, 1.0
	for _, l := range c.db.Levels() {
		if l.Score >= 1 && l.Adjusted >= most {
			level, most = l.Level, l.Adjusted
		}
	}
	return level
}

var errStopped = errors.New("badgerstore: the state was closed during a merge")

// merge merges the oldest tables of a level. MergeDown relies on that order.
func (c *compactor) merge(level int, keep uint64) error {
	return c.mergePicked(level, keep, oldestTable)
}

// mergePicked merges the tables that pick selects from a level into a lower level. It leaves keep bytes of the reserved disk
// space (see datadir.Space) unused. If keep is 0, the merge starts even without space for a full copy of its input, because the
// output may be smaller.
func (c *compactor) mergePicked(level int, keep uint64, pick tablePicker) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer datadir.Guard(c.dir, &err)
	if err := c.committer.err(); err != nil {
		return err
	}
	defer c.wakeWriters(false)
	job := pickMerge(c.db, level, pick)
	if job == nil {
		return nil
	}
	return c.runJob(job, keep)
}

// runJob runs a merge: it writes the output tables, and replaces the job's input tables by them.
func (c *compactor) runJob(job *mergeJob, keep uint64) error {
	defer trace.StartRegion(context.Background(), "merge").End()
	c.space.Merges.RLock()
	defer c.space.Merges.RUnlock()
	if keep > 0 {
		if err := c.space.Check(job.bytes() + datadir.WorkBytes + keep); err != nil {
			return err
		}
	}
	inputs := slices.Concat(job.lower, job.upper)
	pace := c.budget.Pacer(context.Background(), c.mergeShare)
	// Verify the input first. Corrupt data would otherwise get valid checksums in the output.
	for _, t := range inputs {
		if err := sstable.VerifyBlocks(t); err != nil {
			return datadir.Corruptf(c.dir, "%v", err)
		}
		pace()
	}
	output := c.space.NewMergeOutput()
	defer output.End()
	made, err := c.rewrite(job, keep, output, pace)
	if err == nil {
		c.index.RemoveTables(inputs...)
		defer c.holdFiles(inputs, output)()
		err = c.committer.replace(job, made)
	}
	if err != nil {
		c.index.RemoveTables(made...)
		output.End()
	}
	return errors.Join(err, sstable.Release(made))
}

// holdFiles takes references to a merge's input tables, so that their files are not all deleted at once while the committer
// blocks flushes. The returned function drops the references gradually, which deletes the tables that were replaced.
func (c *compactor) holdFiles(tables []*table.Table, output *datadir.MergeOutput) (release func()) {
	for _, t := range tables {
		t.IncrRef()
	}
	return func() {
		c.wakeWriters(false)
		pace := c.budget.Pacer(context.Background(), c.mergeShare)
		for _, t := range tables {
			output.Remove(t.Size())
			if err := t.DecrRef(); err != nil {
				c.logger.Warn("a merged table stays on disk until the next start", "dir", c.dir, "err", err)
			}
			pace()
		}
	}
}

// rewrite copies the versions that are still needed from a merge's input to new tables. It calls pace after each version, which
// limits the rate at which the tables are built and written.
func (c *compactor) rewrite(job *mergeJob, keep uint64, output *datadir.MergeOutput, pace func()) ([]*table.Table, error) {
	out := sstable.NewWriter(func(b *sstable.Builder) (*table.Table, error) { return c.write(b, keep, output) })
	it := job.iterator()
	defer it.Close()
	filter := versionFilter{floor: c.floor.Load(), job: job}
	tables := newSplitter(c.db.Opts(), job, out)
	for it.Rewind(); it.Valid() && !tables.failed; it.Next() {
		if key, value := it.Key(), it.Value(); filter.next(key, value.Meta) {
			tables.add(key, value)
		}
		pace()
	}
	tables.finish()
	return out.Wait()
}

// write writes a table, unless space is lacking or the state is closing.
func (c *compactor) write(builder *sstable.Builder, keep uint64, output *datadir.MergeOutput) (made *table.Table, err error) {
	defer datadir.Guard(c.dir, &err) // Relocate may read any table
	builder.AddSummary(c.summaryHead())
	if err := c.mayWrite(keep); err != nil {
		return nil, err
	}
	if made, err = sstable.Create(c.db, builder.Finish); err == nil {
		output.Add(made.Size())
		err = c.index.Relocate(made)
	}
	return made, err
}

// summaryHead returns the function that selects the part of each value for a table's summary. On a nearly full disk it returns
// nil, so that tables get no summary: a rewritten table must not grow then.
func (c *compactor) summaryHead() sstable.HeadFunc {
	if c.space.Check(c.space.KeepFree+summaryFreeBytes) != nil {
		return nil
	}
	return c.head
}

func (c *compactor) stopped() bool {
	select {
	case <-c.stop:
		return true
	default:
		return false
	}
}

func (c *compactor) mayWrite(keep uint64) error {
	if c.stopped() {
		return errStopped
	}
	err := c.space.Take(datadir.WorkBytes, keep)
	if errors.Is(err, datadir.ErrNoSpace) && keep == 0 {
		return c.space.Take(datadir.WorkBytes/2, 0) // writes wait for this merge
	}
	return err
}
