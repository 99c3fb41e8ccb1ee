package lsm

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
)

// committer serializes all changes to a Badger database, and allows none after the first error.
//
// Badger flushes a memtable in the background, but only after a write. So whoever holds mu and has
// waited for pending flushes is the only writer of the manifest.
type committer struct {
	db      *badger.DB
	onError func(error)

	mu        sync.Mutex
	ctx       context.Context // canceled with the first error
	cancel    context.CancelCauseFunc
	uncertain bool // a change of the manifest failed, so the file may differ from Badger's copy in memory
}

// newCommitter returns a committer whose db is not set yet. It must exist before the database, because a flush can fail while
// Badger is opening.
func newCommitter(onError func(error)) *committer {
	c := &committer{onError: onError}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

func (c *committer) err() error { return context.Cause(c.ctx) }

func (c *committer) fail(err error) {
	c.onError(err)
	c.cancel(err)
}

// run calls change under the committer's lock, once the number of memtables that wait for their flush is at most unflushed.
func (c *committer) run(unflushed int, change func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := badgerx.AwaitFlushes(c.ctx, c.db, unflushed); err != nil {
		return err
	}
	err := change()
	if err != nil {
		c.fail(err)
	}
	return err
}

// write runs a write to the memtable. If flushes of memtables have a backlog, it waits for them first. Otherwise Badger itself
// would wait, and would keep waiting after a flush has failed.
func (c *committer) write(write func() error) error { return c.run(1, write) }

// flushed waits until every memtable except the active one has been flushed to a table.
func (c *committer) flushed() error { return c.run(0, func() error { return nil }) }

// commit runs a change of the manifest that adds the tables in made. If the change fails, it may or may not be on the disk. So
// both the old and the new tables are kept, and the next start removes those that the manifest does not list.
func (c *committer) commit(made []*table.Table, change func() error) error {
	err := change()
	if err == nil {
		return nil
	}
	c.uncertain = true
	for _, t := range made {
		t.IncrRef()
	}
	if path, ok := manifestError(err, "write"); ok {
		return errors.Join(err, dropTornManifestRecord(path))
	}
	return err
}

// add adds a table to level 0.
func (c *committer) add(made *table.Table) error {
	return c.run(0, func() error {
		return c.commit([]*table.Table{made}, func() error { return badgerx.AddLevel0(c.db, made) })
	})
}

// replace replaces the input tables of a merge by its output, made.
func (c *committer) replace(job *mergeJob, made []*table.Table) error {
	return c.run(0, func() error {
		dir := c.db.Opts().Dir
		if err := removeFlushedMemtables(dir); err != nil {
			return err
		}
		if err := datadir.SyncDir(dir); err != nil { // makes the removals and the new tables' names durable
			return err
		}
		return c.commit(made, func() error { return badgerx.Replace(c.db, job.to, made, job.lower, job.from, job.upper) })
	})
}

// close closes the database. After a failed change of the manifest it leaves the database open, because closing would append to a
// manifest that may end in a partial record.
func (c *committer) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	earlier := c.err()
	if c.uncertain {
		return earlier
	}
	if err := c.db.Close(); err != nil || earlier != nil {
		return err
	}
	return c.err() // the error, if any, of the flush during Close
}

// flushFailed handles a failed memtable flush, after which Badger flushes no more. Badger has deleted the flush's new table even
// if the manifest already lists it, so the table's record must be removed from the manifest. The memtable's file still has the
// data.
func (c *committer) flushFailed(err error) {
	if path, ok := manifestError(err, "sync"); ok {
		err = errors.Join(err, dropLastManifestRecord(path))
	} else if path, ok := manifestError(err, "write"); ok {
		err = errors.Join(err, dropTornManifestRecord(path))
	}
	c.fail(err)
}

// manifestError reports whether err is the failure of op on the manifest, and returns its path.
func manifestError(err error, op string) (path string, ok bool) {
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok {
		return "", false
	}
	return e.Path, e.Op == op && filepath.Base(e.Path) == badger.ManifestFilename
}
