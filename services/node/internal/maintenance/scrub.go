package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// scrubber verifies the checksums of the data.
type scrubber struct {
	*env
	reclaimer *reclaimer
}

// run reads all data once per ScrubInterval and verifies its checksums, so that corruption is found while the node can still be
// rebuilt from the others. The nodes scrub at different times: each has its own offset in the interval, by the wall clock. Before
// the first scrub, run verifies any data that was not verified at startup.
func (s *scrubber) run(ctx context.Context) {
	if s.store.Unverified() && !s.verify(ctx, 0, "the verification behind the start", s.store.Scrub) {
		return
	}
	interval := s.ScrubInterval
	if interval == 0 {
		return
	}
	for s.verify(ctx, untilTurn(time.Now(), interval, s.turn(interval)), "the scrub", s.scrubOnce) {
	}
}

// turn returns the offset in the scrub interval at which this node scrubs. The offset follows from the node's place in the member
// list.
func (s *scrubber) turn(interval time.Duration) time.Duration {
	all := s.view.Roster().Members
	i := slices.IndexFunc(all, func(m *command.Member) bool { return m.Id == s.view.NodeID })
	return interval * time.Duration(max(i, 0)) / time.Duration(max(len(all), 1))
}

// verify runs a verification after a delay. It returns false if scrubbing must stop, because ctx has ended or the node has
// failed.
func (s *scrubber) verify(ctx context.Context, delay time.Duration, what string, run func(badgerstore.Pace) error) bool {
	if !wait.Sleep(ctx, delay) {
		return false
	}
	var bytes int64
	began, pace := time.Now(), s.view.Budget.Pacer(ctx, background.Least.Floor)
	err := run(func(read int) error {
		bytes += int64(read)
		pace()
		return ctx.Err()
	})
	switch {
	case ctx.Err() != nil:
		return false
	case cluster.IsDamage(err) || (err != nil && cluster.IsDiskError(err)):
		s.Fail(fmt.Errorf("found by %s: %w", what, err))
		return false
	case err != nil && !errors.Is(err, store.ErrClosed):
		s.Log.Warn(what+" did not finish; the next scrub runs as scheduled", "error", err)
	case err == nil:
		s.Log.Info(what+" is done: all checksums match", "bytes", bytes, "took", time.Since(began))
	}
	return true
}

// untilTurn returns the time until the wall clock is next at the offset turn in an interval. The result is never 0.
func untilTurn(now time.Time, interval, turn time.Duration) time.Duration {
	wait := turn - time.Duration(now.UnixNano())%interval
	if wait <= 0 {
		wait += interval
	}
	return wait
}

// scrubOnce verifies the checksums of the files, and then of every version in the state. If many versions are garbage, it starts
// the reclaimer.
func (s *scrubber) scrubOnce(pace badgerstore.Pace) error {
	if err := s.store.Scrub(pace); err != nil {
		return err
	}
	// Reading a version verifies its own checksum.
	view, err := s.store.State().Read(s.raft.State().TS)
	if err != nil {
		return err
	}
	defer view.Close()
	c := wasteCounter{floor: s.raft.State().DiscardTS}
	err = view.Versions(func(m store.Mutation) error {
		c.add(m)
		return pace(len(m.Key) + len(m.Value))
	})
	if err == nil && c.wasteful() {
		s.reclaimer.due.Notify()
	}
	return err
}
