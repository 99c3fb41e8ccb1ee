package maintenance

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/followers"
)

const (
	// checkpointEvery says when the state is made durable at the latest.
	checkpointEvery = 2 * time.Second
	// keepEntries, or keepEntryBytes of them, are kept in every node's log behind
	// the checkpoint: a start reads them all.
	keepEntries    = 10_000
	keepEntryBytes = 32 << 20
	// truncateBytes of the log are removed with one checkpoint at most.
	truncateBytes = 256 << 20
	// logShare is which part of a disk the log takes at most that every node keeps.
	logShare = 32
)

// housekeeping does what a node needs in the background: it makes the state durable,
// forgets the log behind it, lets old versions go and compacts by the retention.
type housekeeping struct {
	*env
	space     *Space
	reclaimer *reclaimer
	history   *followers.History
	byAge     ageRetention
	discards  atomic.Pointer[discards] // of the last checkpoint; nil before the first

	mu      sync.Mutex
	waiting []func() // for the next checkpoint that begins
}

// discards says up to where a checkpoint has discarded old versions, and up to where it would have
// if no follower were behind.
type discards struct {
	done, due store.TS
	compacted int64 // the revision of due
}

// AfterRelease calls fn when a checkpoint has released the space of an applied compaction. An earlier
// checkpoint counts too, because on a slow disk one takes longer than a request.
func (t *Tasks) AfterRelease(compacted int64, fn func()) {
	if last := t.keeper.discards.Load(); last != nil && last.compacted >= compacted {
		fn()
		return
	}
	t.keeper.afterCheckpoint(fn)
}

// afterCheckpoint calls fn when a checkpoint that began after the call has let go of what
// compactions forgot, except for the history that followers still need.
func (k *housekeeping) afterCheckpoint(fn func()) {
	k.mu.Lock()
	k.waiting = append(k.waiting, fn)
	k.mu.Unlock()
	k.raft.CheckpointDue().Notify()
}

// run works until ctx ends or the disk fails.
func (k *housekeeping) run(ctx context.Context) {
	// A random phase keeps members that start together from flushing together, so a quorum rarely waits for it.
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
			disk := followers.Disk{StateBytes: k.store.State().Bytes(), Alarm: k.space.Alarm()}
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
		}, k.retention)
		if err != nil {
			k.Fail(err)
			return
		}
		released()
	}
}

// retention is how much log is kept. A follower that is away gets a snapshot rather than
// the last of the disk, and so does one that lags by more than a snapshot takes.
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

// compact proposes a compaction where this node leads and the retention allows.
func (k *housekeeping) compact(ctx context.Context) {
	p := k.raft.State()
	var target int64
	switch {
	case k.RetainRevisions > 0:
		// In steps, so that a busy cluster does not compact all the time.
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

// idleEntriesMax is about two days of ticks.
const idleEntriesMax = 100_000

// needsRevision reports whether many entries or renewals of leases have made no revision since the compacted
// one. Each leaves rows, which only the compaction of a later revision frees.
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
