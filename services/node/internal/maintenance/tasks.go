// Package maintenance runs a node's background work: checkpoints, auto-compaction, sweeps of
// retained versions, space alarms, defragmentation, checksum scrubs, and the comparison of states
// between members.
package maintenance

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/badgerstore"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/followers"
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

// Tasks are those of one node.
type Tasks struct {
	Space     *Space
	Followers *followers.Registry
	History   *followers.History

	keeper    *housekeeping
	reclaimer *reclaimer
	scrubber  *scrubber
	digests   *digests
}

// New creates the tasks, and reads the free disk space.
func New(o Options, raft Raft, data *cluster.Metadata, peers *cluster.Peers) *Tasks {
	e := &env{o, raft, data.View, data.Store}
	registry := followers.NewRegistry()
	history := followers.NewHistory(raft.State().Horizon(), registry, o.Log)
	space := &Space{
		env: e, peers: peers, followers: registry, quota: quota{bytes: int64(min(o.QuotaBytes, math.MaxInt64)), log: o.Log},
		alarmChanged: wait.NewSignal(), sweepDue: wait.NewSignal(),
	}
	space.replayEnd, _ = data.Store.Log().LastIndex() // if it fails, Raft does not start
	space.check()
	r := &reclaimer{env: e, due: wait.NewSignal()}
	keeper := &housekeeping{env: e, space: space, reclaimer: r, history: history, byAge: ageRetention{age: o.RetainAge}}
	return &Tasks{space, registry, history, keeper, r, &scrubber{e, r}, &digests{e, space}}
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
