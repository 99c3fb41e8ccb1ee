package maintenance

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// ampleBytes is more than the sweeps of retention rules can copy between two regular exchanges of space reports (see
// digestsEvery). A voter with that much space need not be asked for a new report before each sweep.
const ampleBytes = 4 << 30

// sweep proposes sweeps, the commands that do the background work of retention rules, while this node leads and until ctx ends.
// It proposes one at a time. It may use half of the time even on a busy node, because clients see expired versions until a sweep
// removes them.
func (s *Space) sweep(ctx context.Context) {
	// ahead is how far this node's clock was ahead of the cluster's time at the last sweep. It is subtracted from the node's
	// clock, because a fast clock would otherwise cause sweeps that find nothing to do.
	var ahead int64
	var copied [2]uint64 // the applied indexes after the last two sweeps that may have copied values
	for pause := time.Duration(0); s.awaitSweep(ctx, wait.Aligned(pause)); {
		pause = wait.Tick
		began := time.Now()
		sweep, copies := s.nextSweep(ctx, began.UnixNano()-ahead, copied[0])
		if sweep == nil {
			ahead -= ahead / 64 // the clock may have been corrected
			continue
		}
		if !s.propose(ctx, "the sweep of retained versions", sweep) {
			continue
		}
		p := s.raft.State()
		if copies {
			copied = [2]uint64{copied[1], p.Index}
		}
		ahead = max(began.UnixNano()-p.Time, 0)
		if p.SweepDue(0) {
			s.view.Budget.Pause(ctx, began, time.Now(), background.Half.Floor)
			pause = 0
		}
	}
}

// awaitSweep waits for the pause, or until an alarm changes. It returns false if ctx has ended.
func (s *Space) awaitSweep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s.sweepDue:
	case <-time.After(pause):
	}
	return ctx.Err() == nil
}

// nextSweep returns the next sweep of retained versions to propose, or nil. copies says whether that sweep may copy values.
func (s *Space) nextSweep(ctx context.Context, now int64, copied uint64) (sweep *command.Command, copies bool) {
	if !s.raft.Role().Serving {
		return nil, false
	}
	space := s.least()
	_, copies = s.raft.State().Uncopied()
	if copies && space.CopyBytes > 0 {
		space = s.spaceForCopies(ctx, copied)
	}
	sweep, err := s.raft.State().NextSweep(now, space)
	if err != nil && !cluster.FailOnStorageError(err, s.Fail) {
		s.Log.Warn("cannot plan the sweep of retained versions", "error", err)
	}
	return sweep, copies && space.CopyBytes > 0
}

// spaceForCopies measures the voters' space again before a sweep that copies values. It allows no copies while a voter with
// little space has not applied the entry at index copied, because that voter's report does not include the earlier copies.
func (s *Space) spaceForCopies(ctx context.Context, copied uint64) mvcc.Space {
	s.check()
	// Before the first exchange, there are no reports.
	ask := len(s.others.all()) == 0
	for _, r := range s.others.all() {
		ask = ask || (r.measured() && r.CopyBytes < ampleBytes)
	}
	if ask {
		s.exchange(ctx, s.raft.State().Index)
	}
	space := s.least()
	for _, r := range s.others.all() {
		if r.measured() && r.CopyBytes < ampleBytes && r.Applied < copied {
			space.Low, space.CopyBytes = true, 0
		}
	}
	return space
}
