package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// scrubber verifies the checksums of the data.
type scrubber struct {
	*env
	reclaimer *reclaimer
}

// run reads all data every interval and verifies its checksums, so that
// damage is found while the other nodes can still repair it. The nodes take
// turns: each has its own share of the interval, by the clock on the wall. What
// the start left unverified comes first.
func (s *scrubber) run(ctx context.Context) {
	if s.store.Unverified() && !s.verify(ctx, 0, "the verification behind the start", func() (int64, error) {
		p := newPacer(ctx)
		err := s.store.Scrub(p.pace)
		return p.bytes, err
	}) {
		return
	}
	interval := s.ScrubInterval
	if interval == 0 {
		return
	}
	for s.verify(ctx, untilTurn(time.Now(), interval, s.turn(interval)), "the scrub", func() (int64, error) { return s.scrubOnce(ctx) }) {
	}
}

// turn is when in an interval it is this node's turn among the members.
func (s *scrubber) turn(interval time.Duration) time.Duration {
	all := s.view.Roster().Members
	i := slices.IndexFunc(all, func(m *command.Member) bool { return m.Id == s.view.NodeID })
	return interval * time.Duration(max(i, 0)) / time.Duration(max(len(all), 1))
}

// verify runs a verification after a delay; false ends all of them.
func (s *scrubber) verify(ctx context.Context, delay time.Duration, what string, run func() (bytes int64, err error)) bool {
	if !wait.Sleep(ctx, delay) {
		return false
	}
	began := time.Now()
	bytes, err := run()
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

// pacer throttles a verification, and counts what it reads.
type pacer struct {
	ctx   context.Context
	pause func()
	bytes int64
}

func newPacer(ctx context.Context) *pacer {
	return &pacer{ctx: ctx, pause: wait.Unhurried.Pacer(func(d time.Duration) { wait.Sleep(ctx, d) })}
}

func (p *pacer) pace(read int) error {
	p.bytes += int64(read)
	p.pause()
	return p.ctx.Err()
}

// untilTurn is how long it is until a time that is turn past a multiple of
// interval; never 0.
func untilTurn(now time.Time, interval, turn time.Duration) time.Duration {
	wait := turn - time.Duration(now.UnixNano())%interval
	if wait <= 0 {
		wait += interval
	}
	return wait
}

// scrubOnce verifies the files' checksums, then those of every version in the
// state, and returns how many bytes it has read. If much of that is of no use any more, its
// disk space is given back.
func (s *scrubber) scrubOnce(ctx context.Context) (int64, error) {
	p := newPacer(ctx)
	if err := s.store.Scrub(p.pace); err != nil {
		return p.bytes, err
	}
	// Reading a version verifies its own checksum.
	view, err := s.store.State().Read(s.raft.State().TS)
	if err != nil {
		return p.bytes, err
	}
	defer view.Close()
	c := wasteCounter{floor: s.raft.State().DiscardTS}
	err = view.Versions(func(m store.Mutation) error {
		c.add(m)
		return p.pace(len(m.Key) + len(m.Value))
	})
	if err == nil && c.wasteful() {
		s.reclaimer.due.Notify()
	}
	return p.bytes, err
}
