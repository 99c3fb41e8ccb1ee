package badgerstore

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/libs/core/store"
)

const (
	// mergeRetry is how long merging rests after an error.
	mergeRetry = time.Second
	// mergeKeeps is what a merge that can wait leaves of the reserve, for writes and for the
	// next start.
	mergeKeeps = workBytes
)

// merger merges tables whenever there are too many, as Badger's compactors would. Those look
// for work 40 times a second, which is most of what an idle node would do. They write through
// memory maps, which takes several times as long, and several merges at once, each of which
// holds memory. They also merge new tables among themselves, and then may drop a deletion
// whose key is in older tables that are just on their way to a lower level.
type merger struct {
	db     *badger.DB
	dir    string
	space  *space
	logger *slog.Logger
	places *places
	floor  atomic.Uint64 // nobody reads as of an earlier version
	// damaged is told of damage in a table, which is not merged any more.
	damaged func(error)
	wake    chan struct{}
	stop    chan struct{}
	mu      sync.Mutex // one merge at a time

	committer *committer
	progress  *sync.Cond // see awaitRoom
	exited    bool       // guarded by progress.L
}

func newMerger(c *committer, opts options, p *places) *merger {
	m := &merger{
		db: c.db, dir: c.db.Opts().Dir, space: opts.space, logger: opts.logger, places: p, committer: c,
		wake: make(chan struct{}, 1), stop: make(chan struct{}), progress: sync.NewCond(new(sync.Mutex)),
	}
	m.look()
	return m
}

// look has the merger see whether there is something to merge.
func (m *merger) look() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *merger) run() {
	defer m.wakeWriters(true)
	told := false // that there is no space
	for {
		select {
		case <-m.wake:
		case <-m.stop:
			return
		}
		for {
			level := m.fullest()
			if level < 0 {
				break
			}
			keep := uint64(mergeKeeps)
			if !m.hasRoom(0) {
				keep = 0 // writes wait for it
			}
			err := m.merge(level, keep)
			switch {
			case err == nil:
				told = false
				continue
			case m.committer.err() != nil: // the state has failed
				return
			case errors.Is(err, ErrNoSpace):
				if !told {
					m.logger.Warn("merging tables waits for disk space", "dir", m.dir, "err", err)
				}
				told = true
			case errors.Is(err, store.ErrCorrupt):
				m.damaged(err)
				return
			case !errors.Is(err, errMergerStops):
				m.logger.Warn("merging tables failed, and is tried again", "dir", m.dir, "err", err)
			}
			select {
			case <-time.After(mergeRetry):
			case <-m.stop:
				return
			}
		}
	}
}

// fullest is the level that needs a merge most, -1 if none does.
func (m *merger) fullest() int {
	level, most := -1, 1.0
	for _, l := range m.db.Levels() {
		if l.Score >= 1 && l.Adjusted >= most {
			level, most = l.Level, l.Adjusted
		}
	}
	return level
}

var errMergerStops = errors.New("badgerstore: the state is closed during a merge")

// merge merges tables of a level into a lower one, if there are any. It leaves keep bytes of
// the reserve. With 0 it makes room: that is worth a try even if there is less space than for
// a copy of all.
func (m *merger) merge(level int, keep uint64) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer guard(m.dir, &err)
	if err := m.committer.err(); err != nil {
		return err
	}
	defer m.wakeWriters(false)
	job := mergeOf(m.db, level)
	if job == nil {
		return nil
	}
	m.space.merges.RLock()
	defer m.space.merges.RUnlock()
	if keep > 0 {
		if err := m.space.has(job.bytes() + workBytes + keep); err != nil {
			return err
		}
	}
	if err := job.verify(m.dir); err != nil {
		return err
	}
	made, err := m.rewrite(job, keep)
	if err == nil {
		m.places.forget(slices.Concat(job.lower, job.upper))
		err = m.committer.replace(job, made)
	}
	if err != nil {
		m.places.forget(made)
	}
	return errors.Join(err, release(made))
}

// rewrite writes what is still needed to new tables.
func (m *merger) rewrite(job *mergeJob, keep uint64) ([]*table.Table, error) {
	out := newOutput(func(b *tableBuilder) (*table.Table, error) { return m.write(b, keep) })
	it := job.iterator()
	defer it.Close()
	needs := survivors{floor: m.floor.Load(), job: job}
	tables := newSplitter(m.db.Opts(), job, out)
	for it.Rewind(); it.Valid() && !tables.failed; it.Next() {
		if key, value := it.Key(), it.Value(); needs.next(key, value.Meta) {
			tables.add(key, value)
		}
	}
	tables.finish()
	return out.end()
}

// write writes a table, if there is space and the state stays open.
func (m *merger) write(builder *tableBuilder, keep uint64) (made *table.Table, err error) {
	defer guard(m.dir, &err) // places may be in any table
	if err := m.mayWrite(keep); err != nil {
		return nil, err
	}
	if made, err = writeTable(m.db, builder.end); err == nil {
		err = m.places.moved(made)
	}
	return made, err
}

func (m *merger) mayWrite(keep uint64) error {
	select {
	case <-m.stop:
		return errMergerStops
	default:
	}
	err := m.space.take(workBytes, keep)
	if errors.Is(err, ErrNoSpace) && keep == 0 {
		return m.space.take(workBytes/2, 0) // writes wait for this merge
	}
	return err
}
