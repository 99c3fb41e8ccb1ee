package maintenance

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
)

const (
	// A scrub starts reclaiming if more than 1/wastedShare of the state is garbage.
	wastedShare = 4
	// reclaimRetriesMax is how many consecutive times a defragmentation may fail for lack of space while clients are still told
	// to retry. A retry can help, because a running merge of tables may be holding the space.
	reclaimRetriesMax = 20
)

// reclaimer frees the disk space of compacted versions. It runs in four cases: after a checksum scrub finds much garbage, before
// compacted versions fill the quota, while the node is short of space, and when a client requests a defragmentation.
type reclaimer struct {
	*env
	due      wait.Signal
	remained atomic.Int64              // the state's bytes after the last run that had something to free
	failed   atomic.Pointer[error]     // the last error, until a client has been told
	retryAt  atomic.Pointer[time.Time] // when makeRoom may start the next run

	preparing atomic.Int32 // defragmentations that wait for their checkpoint
	retries   reclaimRetries
	tasks     raftnode.TaskTracker
	estimator estimator
}

// reclaimRetries counts the failures for lack of space that clients were told to retry.
type reclaimRetries struct{ atomic.Int32 }

// refusal returns the client's error for a failed defragmentation. The error is retryable until reclaimRetriesMax runs have
// failed for lack of space. After that, further attempts would free nothing before the next compaction.
func (r *reclaimRetries) refusal(node string, err error) error {
	if errors.Is(err, badgerstore.ErrNoSpace) && r.Add(1) > reclaimRetriesMax {
		r.Store(0)
		return api.Errorf(api.KindNoSpace, "%s lacks the space to rewrite its tables: run kvorum defrag --compact again, or add disk space: %v", node, err)
	}
	return api.Errorf(api.KindUnavailable, "%s could not reclaim all disk space; repeat the request to retry: %v", node, err)
}

// quotaNeeds reports whether compacted versions must be reclaimed now, so that they do not fill the quota. Each run of the
// reclaimer rewrites the whole state. So the next run is due only when half of the quota that the last run left free has been
// used.
func (r *reclaimer) quotaNeeds(q *quota) bool {
	if !q.halfUsed(r.remained.Load()) {
		return false
	}
	done, possible := r.store.Reclaimed()
	return done < possible
}

// makeRoom starts reclaiming disk space on a node that is short of space. After a run, it starts no new one for as long as that
// run took, because every compaction would otherwise start another run.
func (r *reclaimer) makeRoom() {
	if at := r.retryAt.Load(); at == nil || !time.Now().Before(*at) {
		r.due.Notify()
	}
}

func (r *reclaimer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.due:
		}
		began, before := time.Now(), r.store.State().Bytes()
		done, possible := r.store.Reclaimed()
		end := r.tasks.Begin(r.Log, raftnode.Task{Kind: raftnode.TaskDefragment, Bytes: r.store.ReclaimProgress})
		err := r.store.Reclaim(func(time.Duration) error { return ctx.Err() }) // the store paces its merges
		end()
		if err == nil {
			r.retries.Store(0)
		}
		if err == nil && done < possible {
			r.remained.Store(int64(min(before, r.store.State().Bytes())))
		}
		switch now := r.store.State().Bytes(); {
		case ctx.Err() != nil, cluster.FailOnStorageError(err, r.Fail):
			return
		case err != nil && !errors.Is(err, store.ErrClosed): // ErrClosed means that a snapshot has replaced the state
			r.failed.Store(&err)
			r.Log.Warn("reclaiming disk space failed", "error", err)
		case now < before:
			r.Log.Info("reclaimed disk space", "bytes", before-now, "stateBytes", now, "took", time.Since(began))
		}
		r.retryAt.Store(new(time.Now().Add(time.Since(began))))
	}
}

// Running returns the progress of a defragmentation, if one runs. A leader also reports when the deletion or purge of a bucket
// has stalled. It does not name the bucket, because every user may ask for the status.
func (t *Tasks) Running() []*kvpb.Task {
	tasks := t.reclaimer.tasks.Status()
	if t.Space.removalStalled.Load() && t.Space.raft.Role().Serving {
		tasks = append(tasks, &kvpb.Task{Kind: raftnode.TaskStalledRemoval})
	}
	return tasks
}

// PrepareDefragment starts the checkpoint with which a defragmentation begins, and calls ready when that checkpoint is done. It
// returns the reply to send if the request cannot wait for the checkpoint.
func (t *Tasks) PrepareDefragment(ready func()) *kvpb.DefragmentResponse {
	r := t.reclaimer
	running := &kvpb.DefragmentResponse{StateBytes: r.store.State().Bytes(), UpTo: max(uint64(r.raft.State().DiscardTS), 1)}
	r.preparing.Add(1)
	t.keeper.afterCheckpoint(func() {
		r.preparing.Add(-1)
		ready()
	})
	return running
}

// Defragment reports whether the space of the versions that were compacted up to the timestamp upTo has been freed, and starts
// freeing it if not. An upTo of 0 means everything up to the last checkpoint. UpTo in the response is 0 when the work is done.
func (t *Tasks) Defragment(ctx context.Context, upTo uint64) (*kvpb.DefragmentResponse, error) {
	r := t.reclaimer
	t.Space.check()
	resp := &kvpb.DefragmentResponse{StateBytes: r.store.State().Bytes(), UpTo: t.awaitedDiscard(upTo)}
	if resp.UpTo > 0 {
		return resp, nil
	}
	done, possible := r.store.Reclaimed()
	if upTo > 0 {
		possible = min(possible, store.TS(upTo))
		if err := r.failed.Swap(nil); err != nil {
			return nil, r.retries.refusal(r.view.Name, *err)
		}
	}
	if done < possible {
		resp.UpTo = uint64(possible)
		r.due.Notify()
	} else if r.QuotaBytes > 0 || t.Space.Free() < r.MinFreeBytes+nearBytes {
		t.Space.exchange(ctx, r.raft.State().Index) // tells the leader of the free space before the client writes again
	}
	return resp, nil
}

// awaitedDiscard returns the timestamp whose versions must be discarded before a defragmentation can run, or 0 if the
// defragmentation need not wait. It must wait while its checkpoint is incomplete, or while readers of the event feed still need
// the compacted history. upTo is as for Defragment.
func (t *Tasks) awaitedDiscard(upTo uint64) uint64 {
	if upTo > 0 && t.reclaimer.preparing.Load() > 0 {
		return upTo
	}
	last := t.keeper.discards.Load()
	if last == nil {
		return 0
	}
	due := last.due
	if upTo > 0 {
		due = min(due, store.TS(upTo))
	}
	if last.done >= due {
		return 0
	}
	t.Followers.Exchange.Notify() // another node may know that the readers of the feed have advanced
	if t.History.Releasable(time.Now()) {
		t.keeper.raft.CheckpointDue().Notify()
	}
	return uint64(due)
}

// wasteCounter measures the size of a state and of its garbage. add must be called with the versions of each key, oldest first.
type wasteCounter struct {
	floor        store.TS // at or below this timestamp, only the newest version of a key is needed
	bytes, waste int
	key          []byte
	last         int // bytes of the last version
}

func (c *wasteCounter) add(m store.Mutation) {
	size := len(m.Key) + len(m.Value)
	if m.TS <= c.floor && bytes.Equal(m.Key, c.key) {
		c.waste += c.last
	}
	if m.TS <= c.floor && m.Delete {
		c.waste += size
		size = 0
	}
	c.bytes += len(m.Key) + len(m.Value)
	c.key, c.last = append(c.key[:0], m.Key...), size
}

func (c *wasteCounter) wasteful() bool { return c.waste > c.bytes/wastedShare }
