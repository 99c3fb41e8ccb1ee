package member

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
)

// Tick commands, which record the elapsed time and lease renewals, write rows that stay until the next compaction. A compaction
// may never come, so periodic ticks pause once an estimated uncompactedBytesMax of such rows have accumulated. Leases and TTLs
// then expire late after a change of leader.
const (
	uncompactedBytesMax = 64 << 20
	tickBytes           = 200
	renewalBytes        = 50
)

// uncompacted estimates how many bytes Tick commands have written since the last compaction, or since the node's start.
type uncompacted struct {
	bytes, elapsed, compacted int64
}

func (u *uncompacted) applied(a *Applied) {
	if a.compacted != u.compacted {
		u.bytes, u.compacted = 0, a.compacted
	}
	u.bytes += renewalBytes * int64(len(a.renewed))
	if a.elapsed != u.elapsed {
		u.bytes, u.elapsed = u.bytes+tickBytes, a.elapsed
	}
}

// tick is the tag of a proposal that only records the elapsed time.
type tick struct{}

// renewal is the tag of a proposal that records lease renewals. Once the proposal is applied, the field read is used to confirm
// the renewals with a quorum.
type renewal struct{ read replica.Read }

func tickCommand(t *command.Tick) *command.Command {
	return &command.Command{Op: &command.Command_Tick{Tick: t}}
}

func (m *Member) proposeTick(t *command.Tick, deadline int64, tag any) {
	data, err := proto.Marshal(tickCommand(t))
	if err != nil {
		panic("member: encode a tick: " + err.Error()) // it has no text fields
	}
	m.Replica.Propose(replica.Proposal{Command: data, Deadline: deadline, Priority: replica.Urgent, Tag: tag})
}

// tick runs at the end of each step of the Member's loop. It proposes a Tick command, which records the elapsed time, if one is
// due. These periodic ticks pause while disk space is low, or while their uncompacted rows exceed uncompactedBytesMax. During a
// pause, each lease needs at most one more recorded renewal.
func (m *Member) tick() {
	l := m.Leases
	millis, due := l.clock.Tick()
	if !due || m.now < l.nextTick || !capability.ElapsedTime.In(m.roster) || l.uncompacted.bytes > uncompactedBytesMax {
		return
	}
	l.nextTick = m.now + l.clock.Timing().TickMillis*millisecond/2 + m.Replica.QuorumLatency()
	if t := (&command.Tick{ElapsedMillis: millis}); l.Space == nil || l.Space.Fits(tickCommand(t)) {
		m.proposeTick(t, m.now+int64(m.timing.Request()), tick{})
	}
}

// readRenewed starts the linearizable read that confirms the renewal of the given leases with a quorum. If the next leader must
// know of a renewal (see lease.Clock.Unrecorded), the renewal is first recorded in the log, and the read starts when that entry
// is applied. If the renewal cannot be recorded, the read is refused.
func (m *Member) readRenewed(rd replica.Read, ids ...int64) {
	var unrecorded []int64
	for _, id := range ids {
		if m.Leases.clock.Unrecorded(id) {
			unrecorded = append(unrecorded, id)
		}
	}
	if len(unrecorded) == 0 || mutant.Is(mutant.RenewalNotRecorded) {
		m.Replica.Read(rd)
		return
	}
	m.proposeTick(&command.Tick{Renewed: unrecorded}, rd.Deadline, &renewal{rd})
}

// renewalsIn returns the reads that were waiting for the committed entries to record their renewals.
func renewalsIn(committed []replica.Committed, results [][]mvcc.Result) (reads []replica.Read) {
	for i, c := range committed {
		for n, p := range c.Proposals {
			if r, ok := p.Tag.(*renewal); ok && results[i][n].Err == nil {
				reads = append(reads, r.read)
			}
		}
	}
	return reads
}

// unrecordedIn appends the reads that wait for a proposal to record their lease renewals, if that proposal was refused or has
// timed out.
func unrecordedIn(reads []replica.Read, e *replica.Effects) []replica.Read {
	add := func(p replica.Proposal) {
		if r, ok := p.Tag.(*renewal); ok {
			reads = append(reads, r.read)
		}
	}
	for _, rf := range e.Refused {
		add(rf.Proposal)
	}
	for _, p := range e.Expired {
		add(p)
	}
	return reads
}
