package replica

import (
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/protocol/timing"
)

// Bounds and periods. Durations are nanoseconds.
const (
	millisecond = int64(1_000_000)

	// TickNanos is the period of raft's clock.
	TickNanos = 50 * millisecond
	// spareTicks is how long a follower sleeps that hears nothing: longer than
	// between two heartbeats, and too short to blame the leader for a pause of its own.
	spareTicks = 6

	// entryBytesMax is where an entry stops taking in commands; one larger
	// command makes an entry of its own.
	entryBytesMax = 256 << 10
	// proposeBytesMax is where a step stops proposing entries: what waits goes
	// into the next write.
	proposeBytesMax = 1 << 20
	// gatherDelay is the longest gap between two entries or read rounds: see pacer.
	gatherDelay = 2 * Patience
	// Patience is how long an owner may keep what Busy tells of to itself.
	Patience = 4 * millisecond
	// noticeDelay is how long followers may go without word of a new commit index.
	noticeDelay = 5 * millisecond
	// messageBytesMax bounds an append message, inflight* what is sent to a
	// follower before it answers.
	messageBytesMax  = 256 << 10
	inflightMessages = 256
	inflightBytes    = 8 << 20
	// proposedBytesMax is where a leader waits for entries to be committed before it
	// proposes more, and as much again for them to be applied. unappliedCommandsMax
	// bounds both together: small commands cost by their number.
	proposedBytesMax     = 2 << 20
	unappliedCommandsMax = 2 * store.MaxCommands
	// uncommittedBytesMax bounds what a leader has proposed and not committed.
	uncommittedBytesMax = 64 << 20
	// applyBytesMax bounds what was handed out to be applied and was not yet.
	applyBytesMax = 8 << 20

	// QueueMax and queueBytesMax bound the proposals that wait for an entry.
	QueueMax      = 16_384
	queueBytesMax = 64 << 20
	// proposalBytes is what a proposal counts for besides its bytes when senders take
	// turns.
	proposalBytes = 512
	// ReadsMax bounds the reads that wait for a quorum round.
	ReadsMax = 65_536

	// readRetryNanos is after how long an unanswered read round is repeated.
	readRetryNanos = 200 * millisecond
	// roundsMax is how many read rounds a node keeps under way. What comes
	// meanwhile shares the next one.
	roundsMax = 128

	// applyStall is how long a committed entry waits to be applied before renewals pass it.
	applyStall = 100 * millisecond

	// absentTimeouts is the number of election timeouts of silence after which a
	// follower counts as absent for log retention.
	absentTimeouts = 3

	// A snapshot that fails repeatedly is retried after up to snapshotBackoffFactorMax times the
	// duration of its transfer, which counts as at least snapshotBackoffMin, and after snapshotBackoffMax
	// at the latest.
	snapshotBackoffFactorMax = 10
	snapshotBackoffMin       = 1000 * millisecond
	snapshotBackoffMax       = 300_000 * millisecond

	// priorityWait is how long a node must be fit to lead before its priority counts, and the shortest hold-down.
	priorityWait = 10_000 * millisecond

	// campaignStep spaces the survivors' first campaigns after a leader's
	// death by their rank; later ones come after campaignStep to twice that,
	// for campaignFor altogether.
	campaignStep = 40 * millisecond
	campaignFor  = 1000 * millisecond
	// startDelay is how long a node that starts listens for a leader before it
	// campaigns in the same way.
	startDelay = 150 * millisecond
)

// Tuning are timeouts and the bounds of batches and queues. A field that is 0 is what is
// shipped; simulations draw others, to meet what is rare with the shipped ones.
type Tuning struct {
	// Timing is the election timeout, from which the other timeouts follow unless they are set.
	Timing timing.Scale
	// EntryBytes is where an entry stops taking in commands, EntryCommands how
	// many it takes at most, ProposeBytes where a step stops proposing entries.
	EntryBytes, EntryCommands, ProposeBytes int
	// GatherDelay is how long proposals or reads wait at most for others to share their entry
	// or round. NoticeDelay is how long a follower may go without word
	// of a new commit index or of a read round. Both are in nanoseconds.
	GatherDelay, NoticeDelay int64
	// MessageBytes bounds an append message, InflightMessages and InflightBytes
	// what is sent to a follower before it answers.
	MessageBytes     uint64
	InflightMessages int
	InflightBytes    uint64
	// UncommittedBytes bounds what a leader has proposed and not committed,
	// ApplyBytes what was handed out to be applied and was not yet.
	UncommittedBytes, ApplyBytes uint64
	// ProposedBytes is where a leader waits for entries to be committed before it
	// proposes more.
	ProposedBytes int
	// Queue and QueueBytes bound the proposals that wait for an entry, Reads the
	// reads that wait for a quorum round.
	Queue, QueueBytes, Reads int
	// ElectionTicks and HeartbeatTicks are periods of TickNanos; those of the
	// members may differ. QuorumSilence is how long a leader serves without
	// hearing from a quorum, DiskSilence how long an append may be outstanding
	// before it hands over to a faster follower, in nanoseconds.
	ElectionTicks, HeartbeatTicks int
	QuorumSilence, DiskSilence    int64
	// ApplyStall is after how many nanoseconds renewals pass an entry that is not applied.
	ApplyStall int64
	// PriorityWait is for how many nanoseconds a node must be fit to lead before its priority counts.
	PriorityWait int64
}

// filled has what is shipped in the place of what is 0.
func (t Tuning) filled() Tuning {
	fill(&t.EntryBytes, entryBytesMax)
	fill(&t.EntryCommands, store.MaxCommands)
	fill(&t.ProposeBytes, proposeBytesMax)
	fill(&t.GatherDelay, gatherDelay)
	fill(&t.NoticeDelay, noticeDelay)
	fill(&t.MessageBytes, messageBytesMax)
	fill(&t.InflightMessages, inflightMessages)
	fill(&t.InflightBytes, max(inflightBytes, t.MessageBytes))
	fill(&t.UncommittedBytes, uncommittedBytesMax)
	fill(&t.ApplyBytes, applyBytesMax)
	fill(&t.ProposedBytes, proposedBytesMax)
	fill(&t.Queue, QueueMax)
	fill(&t.QueueBytes, queueBytesMax)
	fill(&t.Reads, ReadsMax)
	fill(&t.ElectionTicks, max(int(int64(t.Timing.Election())/TickNanos), 2))
	fill(&t.HeartbeatTicks, max(int(int64(t.Timing.Heartbeat())/TickNanos), 1))
	fill(&t.QuorumSilence, int64(t.Timing.QuorumSilence()))
	fill(&t.DiskSilence, int64(t.Timing.DiskStall()))
	fill(&t.ApplyStall, applyStall)
	fill(&t.PriorityWait, priorityWait)
	return t
}

func fill[T int | int64 | uint64](v *T, shipped T) {
	if *v == 0 {
		*v = shipped
	}
}
