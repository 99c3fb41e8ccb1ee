package maintenance

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

const (
	// checkpointEvery is the longest interval between checkpoints, which make the state durable.
	checkpointEvery = 2 * time.Second
	// Every node keeps keepEntries log entries before its checkpoint, or fewer if they exceed keepEntryBytes. The limits are low
	// because a starting node reads all of these entries.
	keepEntries    = 10_000
	keepEntryBytes = 32 << 20
	// truncateBytes bounds how much of the log one checkpoint removes.
	truncateBytes = 256 << 20
	// The entries that every node keeps take at most 1/logShare of the disk.
	logShare = 32
)

// housekeeping takes checkpoints, truncates the log before them, discards compacted versions, and proposes automatic compactions.
type housekeeping struct {
	*env
	space     *Space
	reclaimer *reclaimer
	history   *events.History
	deletes   *events.CompactedDeletes
	byAge     ageRetention
	discards  atomic.Pointer[discards] // the result of the last checkpoint; nil before the first

	mu      sync.Mutex
	waiting []func() // callbacks for the next checkpoint that begins
}

// discards describes which old versions a checkpoint has discarded. done is the timestamp up to which it has discarded them. due
// is the timestamp up to which it would have discarded them if no reader of the event feed had needed them.
type discards struct {
	done, due store.TS
	compacted int64 // the compacted revision that corresponds to due
}

// AfterRelease calls fn when a checkpoint has released the space of an applied compaction. If the last checkpoint has already
// done so, fn is called at once, because on a slow disk a new checkpoint would take longer than the timeout of a request.
func (t *Tasks) AfterRelease(compacted int64, fn func()) {
	if last := t.keeper.discards.Load(); last != nil && last.compacted >= compacted {
		fn()
		return
	}
	t.keeper.afterCheckpoint(fn)
}

// afterCheckpoint calls fn when a checkpoint that began after this call has released the compacted versions, except for the
// history that readers of the event feed still need.
func (k *housekeeping) afterCheckpoint(fn func()) {
	k.mu.Lock()
	k.waiting = append(k.waiting, fn)
	k.mu.Unlock()
	k.raft.CheckpointDue().Notify()
}

// run takes checkpoints until ctx ends or the disk fails.
func (k *housekeeping) run(ctx context.Context) {
	// A random first interval keeps members that start together from flushing at the same time, so a quorum rarely has to wait
	// for a flush.
	ticker := time.NewTicker(1 + rand.N(checkpointEvery))
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.raft.CheckpointDue():
		case <-ticker.C:
			ticker.Reset(checkpointEvery)
			k.compact(ctx)
			k.recordTime(ctx)
		}
		k.mu.Lock()
		waiting := k.waiting
		k.waiting = nil
		k.mu.Unlock()
		released := sync.OnceFunc(func() {
			for _, reply := range waiting {
				reply()
			}
		})
		var discarded discards
		history := func(current mvcc.Horizon) mvcc.Horizon {
			disk := events.Disk{StateBytes: k.store.State().Bytes(), Alarm: k.space.Alarm()}
			kept := k.history.Release(current, disk, time.Now())
			discarded = discards{done: kept.DiscardTS, due: current.DiscardTS, compacted: current.Compacted}
			return kept
		}
		err := k.raft.Checkpoint(ctx, history, func() {
			k.discards.Store(&discarded)
			released()
			short := k.space.Alarm() || k.reclaimer.quotaNeeds(&k.space.quota)
			k.view.Budget.SpaceShort.Store(short)
			if short {
				k.reclaimer.makeRoom()
			}
			// The change records are trimmed next. store.ErrClosed means that a snapshot has replaced the state.
			if err := k.deletes.Save(k.raft.State(), discarded.compacted); err != nil && !errors.Is(err, store.ErrClosed) {
				k.Log.Warn("cannot save the summary of compacted deletes: quiet etcd watches may end as compacted after a restart", "error", err)
			}
		}, k.retention)
		if err != nil {
			k.Fail(err)
			return
		}
		released()
	}
}

// retention returns how much of the log is kept. The log is not kept for a lagging Raft follower if the disk is nearly full, or
// if the missing entries are larger than a snapshot. That follower gets a snapshot instead.
func (k *housekeeping) retention() replica.Retention {
	keep := replica.Retention{Entries: keepEntries, EntryBytes: min(keepEntryBytes, k.LogRetainBytes), Bytes: k.LogRetainBytes, StepBytes: truncateBytes}
	if size, err := badgerstore.DiskBytes(k.view.Options.DataDir); err == nil {
		keep.EntryBytes = min(keep.EntryBytes, size/logShare)
	}
	keep.LagBytes = max(keepEntryBytes, keep.Bytes+k.store.State().Bytes())
	if k.space.low.Load() {
		keep.Bytes, keep.LagBytes = keep.EntryBytes, keepEntryBytes
	}
	return keep
}

// compact proposes an automatic compaction if this node is the leader and one is due.
func (k *housekeeping) compact(ctx context.Context) {
	p := k.raft.State()
	var target int64
	switch {
	case k.RetainRevisions > 0:
		// Compact in steps of a tenth of the retention, so that a busy cluster does not compact all the time.
		target = p.Revision - k.RetainRevisions
		if target < p.Compacted+max(k.RetainRevisions/10, 1) {
			return
		}
	case k.RetainAge > 0:
		now := time.Now()
		k.byAge.sample(now, p.Revision)
		if k.raft.Role().Serving {
			if needsRevision(p) {
				key := []byte(api.CompactionKey)
				k.submit(&command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: key}}})
				k.submit(&command.Command{Op: &command.Command_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: key}}})
			}
			target = k.byAge.target(now, func() int64 { return k.revisionAgo(ctx, p, k.RetainAge) })
		}
	}
	if target <= p.Compacted || !k.raft.Role().Serving {
		return
	}
	k.submit(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: target}}})
}

// idleEntriesMax is the number of log entries that the periodic Tick commands produce in about two days. See needsRevision.
const idleEntriesMax = 100_000

// needsRevision reports whether the leader should create a revision so that there is something to compact. That is the case when
// many log entries or lease renewals have been applied, but there is no revision after the compacted one. Each entry and renewal
// leaves rows in the state, which only the compaction of a later revision can free.
func needsRevision(p *mvcc.Published) bool {
	since := p.DiscardTS.Index()
	if p.Index >= cluster.RestoredIndex {
		// The last revision of a backup can have an index far below the start of the restored
		// log. The indexes in between were never used, so they left no rows.
		since = max(since, cluster.RestoredIndex)
	}
	return p.Revision == max(p.Compacted, 1) && p.Index+p.Renewals > since+idleEntriesMax
}

func (e *env) submit(c *command.Command) {
	if entry, err := command.Encode(c, "", auth.System); err != nil {
		e.Fail(err)
	} else {
		e.raft.Submit(entry)
	}
}
