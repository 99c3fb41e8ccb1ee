// Package maintenance runs a node's background work: checkpoints, auto-compaction, sweeps of retained versions, space alarms,
// defragmentation, checksum scrubs, and the comparison of states between members.
//
// A node has one Tasks, which runs each task on its own goroutine. A task that finds corruption or a disk failure stops the node
// with Options.Fail.
//
// # Work that changes the replicated state
//
// No task changes the replicated state directly. The leader proposes a command, and every node applies it like a client's write.
// Long work is split into bounded steps, whose progress is stored in the state, so a new leader continues where the last one
// stopped. This applies to sweeps (sweeper.go), and to the deletion and purge of buckets and the counting of quotas (steps.go).
// Automatic compactions are proposed in keeper.go.
//
// # How disk space is freed
//
//  1. A delete or purge only adds tombstones. The old versions stay.
//  2. A compaction makes the old versions unreadable for clients.
//  3. The next checkpoint lets the storage engine discard them, except for the history that followers still need (keeper.go).
//     Here, followers are the readers of the event feed, such as fan-outs, gateways and backups.
//  4. The space is freed when the engine merges the tables that hold them. The reclaimer forces that when space is short, or when
//     a client asks for a defragmentation (reclaim.go, decision 25).
//
// # Lack of space
//
// Space measures this node's disk and quota, and exchanges the result with the other voters (voters.go). Before the leader
// proposes a write, Space.Admit checks its cost against the voter with the least space (admission.go). So space decides only what
// is proposed. Applying an entry never depends on a node's own free space, because all nodes must reach the same state. Decision
// 16 describes how a full disk is handled.
package maintenance

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

// Options are the settings of the tasks. See node.Config.
type Options struct {
	RetainAge                                time.Duration
	RetainRevisions                          int64
	MinFreeBytes, QuotaBytes, LogRetainBytes uint64
	MaxRequestBytes                          int
	ScrubInterval                            time.Duration
	Log                                      *slog.Logger
	Fail                                     func(error) // stops the node
}

// Raft is what the tasks need of the Raft node.
type Raft interface {
	Started() bool
	State() *mvcc.Published
	Role() replica.Role
	Time(ctx context.Context) (int64, bool)
	Do(fn func(*member.Member))
	Submit(entry []byte)
	SubmitAndWait(ctx context.Context, entry []byte) error
	CheckpointDue() wait.Signal
	Checkpoint(ctx context.Context, history func(mvcc.Horizon) mvcc.Horizon, released func(), keep func() replica.Retention) error
}

// env is what all tasks share.
type env struct {
	Options
	raft  Raft
	view  *cluster.View
	store *badgerstore.Store
}

// Tasks holds the background tasks of one node.
type Tasks struct {
	Space     *Space
	Followers *events.Followers
	History   *events.History
	Deletes   *events.CompactedDeletes

	keeper    *housekeeping
	reclaimer *reclaimer
	scrubber  *scrubber
	digests   *digests
}

// New creates the tasks, and reads the free disk space.
func New(o Options, raft Raft, data *cluster.Metadata, peers *cluster.Peers) *Tasks {
	e := &env{o, raft, data.View, data.Store}
	registry := events.NewFollowers()
	history := events.NewHistory(raft.State().Horizon(), registry, o.Log)
	deletes := events.OpenCompactedDeletes(data.Options.DataDir, raft.State(), o.Log)
	space := &Space{
		env: e, peers: peers, followers: registry, quota: quota{bytes: int64(min(o.QuotaBytes, math.MaxInt64)), log: o.Log},
		alarmChanged: wait.NewSignal(), sweepDue: wait.NewSignal(),
	}
	space.replayEnd, _ = data.Store.Log().LastIndex() // if it fails, Raft does not start
	space.check()
	r := &reclaimer{env: e, due: wait.NewSignal()}
	keeper := &housekeeping{env: e, space: space, reclaimer: r, history: history, deletes: deletes, byAge: ageRetention{age: o.RetainAge}}
	return &Tasks{space, registry, history, deletes, keeper, r, &scrubber{e, r}, &digests{e, space}}
}

// Run returns when ctx has ended and all tasks have stopped.
func (t *Tasks) Run(ctx context.Context) {
	t.Space.raft.Do(func(m *member.Member) { m.Leases.Space = t.Space })
	var wg sync.WaitGroup
	for _, run := range []func(context.Context){t.Space.run, t.Space.announce, t.Space.announceFollowers, t.Space.sweep, t.Space.finishRemovals, t.Space.countQuotas, t.keeper.run, t.reclaimer.run, t.digests.run} {
		wg.Go(func() { run(ctx) })
	}
	wg.Wait()
}

// Scrub verifies checksums until ctx ends. It starts once the log has been replayed.
func (t *Tasks) Scrub(ctx context.Context) { t.scrubber.run(ctx) }
