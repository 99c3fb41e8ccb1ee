package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
)

func (r *modelRun) nextSweep() *command.Command {
	c, err := r.leader.m.Published().NextSweep(r.time, r.space)
	must(r.t, err)
	if c != nil {
		c.Principal = auth.System
	}
	return c
}

// fillDisk raises the alarm, with room for a few copies of values or for none.
func (r *modelRun) fillDisk() {
	if r.model.roster.Version < commandKinds["sweep"].version {
		return
	}
	r.space = Space{Low: true, CopyBytes: oneOf[int64](r.generator, 0, 0, 5000), SpareBytes: 1 << 30, DeleteBytes: 1 << 30}
	if c := r.nextSweep(); c != nil {
		r.entry(c)
	}
}

// freeDisk ends the alarm, sometimes as an operator would: after a purge, nothing may keep
// compaction from freeing space.
func (r *modelRun) freeDisk() {
	if r.space.Low && r.chance(30) {
		others := len(r.operations)
		for r.entry(purgeCommand([]byte{0}, []byte{0})); len(r.operations) > others; {
			op := r.operations[others]
			r.operations = r.operations[:others]
			r.apply(&op.modelStep, 1, func() *command.Command { return op.next })
		}
		r.sweep()
		if p := r.leader.m.Published(); p.DiscardTS != p.compactedTS {
			r.t.Fatalf("after a purge of everything, compaction to %d is held back at %d", p.compactedTS, p.DiscardTS)
		}
	}
	r.space = Space{}
}

// checkGrowth checks what the leader has written for an entry while space is low: a few small
// rows for each command, change and unit of background work, and only the copies that have room.
func (r *modelRun) checkGrowth(commands []*command.Command, applied *Applied) {
	if !r.space.Low {
		return
	}
	written, copied := 0, 0
	for _, m := range r.leader.written {
		values := bytes.Count(m.Value, filler) * len(filler)
		written, copied = written+len(m.Key)+len(m.Value)-values, copied+values
	}
	mayCopy := 0
	for _, c := range commands {
		if c.GetSweep() != nil && r.space.CopyBytes > 0 { // the last value may exceed the budget
			mayCopy += int(r.space.CopyBytes) + stored.ChunkBytes + 1
		}
	}
	const perRow = 1 << 10
	if most := perRow * (1 + len(commands)*(8+3*r.limits.retention.StepRows) + 4*len(applied.Events)); copied > mayCopy || written > most {
		r.t.Fatalf("at low space, the entry has written %d bytes of values and %d others; at most %d and %d are allowed", copied, written, mayCopy, most)
	}
}
