package sim

import (
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The values of Options.Upgrade. With 0, revisions have no times.
const (
	// UpgradeAnyClock raises the cluster version. Any node's wall clock may jump.
	UpgradeAnyClock = 1 + iota
	// UpgradeOneClock raises the cluster version. Only one node's wall clock jumps, by a year.
	UpgradeOneClock
)

const (
	year = 365 * 24 * 3_600_000 * ms
	// wallEpoch is the correct wall time at the start of a run.
	wallEpoch = 56 * year
)

// upgrade raises the cluster version step by step to the newest, as a leader does.
func (w *world) upgrade() {
	pause := int64(1)
	if n := w.leader(); n != nil && n.whole() {
		r := n.machine.Published().Roster
		if r.GetVersion() == roster.Unreleased {
			return
		}
		if r.GetVersion() == roster.Unreleased-2 { // the log must have enough of the last two versions
			pause = 10
		}
		ready := r
		if r.GetVersion() == 0 {
			ready = w.founding()
		}
		change, err := roster.NextVersion(r, ready)
		if err != nil {
			w.fail("raising the cluster version: %v", err)
		}
		c := &command.Command{Op: &command.Command_Change{Change: change}}
		n.arrive(func() { n.propose(c, &request{applied: func(mvcc.Result) {}, refuse: func() {}}) })
	}
	if !w.ending {
		w.after(pause*w.between(100, 500), w.upgrade)
	}
}

// jumpOneClock sets the faulty clock, that of the first node chosen, a year ahead or back, or corrects it.
func (m *nemesis) jumpOneClock(n *node) {
	if m.faultyClock == nil {
		m.faultyClock = n
	}
	n = m.faultyClock
	n.time.wrong = []int64{year, year, -year, 0}[m.w.rng.IntN(4)]
	m.w.tell("node %d's wall clock is off by %d ms", n.id, n.time.wrong/ms)
}

// times checks the times of an entry's events: they exist from cluster version 3 on and never
// decrease, and one faulty clock among three or more does not put them ahead.
func (j *judge) times(events []*kvpb.Event) {
	w, p := j.w, j.ref.machine.Published()
	for _, e := range events {
		at := e.Kv.TimeNanos
		if at < j.time || at > p.Time || at == 0 && j.timed {
			w.fail("revision %d has the time %d after %d, in a state with the time %d", e.Kv.ModRevision, at, j.time, p.Time)
		}
		j.time = at
	}
	j.timed = capability.RevisionMetadata.In(p.Roster)
	if w.o.Upgrade != UpgradeOneClock || w.o.Nodes < 3 || w.o.Members != 0 {
		return
	}
	if latest := wallEpoch + w.now + w.now/million*2*w.o.ClockPPM + 2*replica.ClockTolerance; p.Time > latest {
		w.fail("the cluster's time is %d ms ahead", (p.Time-latest)/ms)
	}
}
