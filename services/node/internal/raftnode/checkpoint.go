package raftnode

import (
	"context"
	"errors"
	"fmt"
	"runtime/trace"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// CheckpointDue is notified whenever checkpointBytes have been applied.
func (n *Node) CheckpointDue() wait.Signal { return n.applier.checkpointDue }

// Checkpoint syncs the current state, records its index in the log, and only then releases the data that the checkpoint makes
// unnecessary. It then trims the compacted history and truncates the log.
//
//   - history gets the horizon of the durable state, and returns the horizon up to which history may be removed.
//   - released is called before the history is trimmed, which takes long after a compaction of many revisions.
//   - keep returns how much of the log is retained.
func (n *Node) Checkpoint(ctx context.Context, history func(mvcc.Horizon) mvcc.Horizon, released func(), keep func() replica.Retention) error {
	defer trace.StartRegion(ctx, "checkpoint").End()
	p := n.State()
	c := member.NewCheckpoint(p, n.opts.Store)
	if err := n.opts.Cluster.Persist(n.State().Roster); err != nil {
		return err
	}
	if c.Needed() {
		began := time.Now()
		more, err := c.Sync()
		if err != nil || !more {
			return err
		}
		n.opts.Metrics.checkpoints.observe(time.Since(began))
		recorded := make(chan struct{})
		n.Do(func(m *member.Member) { n.appender.put(c.Record(m, func() { close(recorded) })) })
		select {
		case <-recorded:
		case <-ctx.Done():
			return nil
		}
	}
	c.Keep(history(p.Horizon()))
	c.Release()
	released()
	if err := n.machine.Load().PrepareTrim(); err != nil && !errors.Is(err, store.ErrClosed) { // ErrClosed: a snapshot replaced the state
		return fmt.Errorf("trimming the history: %w", err)
	}
	for more := true; more; {
		var err error
		if !n.applier.do(ctx, func() { more, err = c.Trim(n.machine.Load()) }) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	retention := keep()
	n.Do(func(m *member.Member) {
		n.snapshots.retention = retention
		if it := c.Truncate(m, retention); it != nil {
			n.appender.put(*it)
		}
	})
	return nil
}

// FinalCheckpoint records a checkpoint after Run has returned, so that the next start replays no log entries.
func (n *Node) FinalCheckpoint() error {
	p, log := n.State(), n.opts.Store.Log()
	if p.Index <= log.Checkpoint() {
		return nil
	}
	hard, _, err := log.InitialState()
	if err != nil {
		return err
	}
	if err := errors.Join(n.opts.Cluster.Persist(p.Roster), n.opts.Store.State().Sync()); err != nil {
		return err
	}
	hard = proto.CloneOf(hard)
	hard.Commit = new(max(hard.GetCommit(), p.Index))
	return log.Append(store.Batch{Hard: hard, Checkpoint: p.Index})
}
