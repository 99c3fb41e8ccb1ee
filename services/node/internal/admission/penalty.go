package admission

import (
	"time"

	"github.com/kvorum/kvorum/services/node/wire"
)

// Whether a write fits a quota is decided only when it is applied. So a refused write costs as much as a successful one, and a
// client that repeats it in a loop must be slowed down. The penalty for such a write is a delayed reply.
//
// Invariant: a request holds nothing that other senders need during its penalty. It has left its pool,
// has released its space on disk, and counts only against its own sender.

// refusedBytesPerSecond is the rate to which a sender's writes are slowed down while a quota refuses them.
const refusedBytesPerSecond = 2 << 20

// Penalize marks a write that a quota has refused.
func (t *Ticket) Penalize() { t.penaltyBytes = t.bytes }

// PenalizeBatch marks a batch all of whose parts a quota has refused.
func (t *Ticket) PenalizeBatch(bodyBytes, parts int) {
	t.penaltyBytes = int64(bodyBytes + parts*requestBytes)
}

// Penalized reports whether the reply must be sent with AfterPenalty.
func (t *Ticket) Penalized() bool { return t.penaltyBytes > 0 }

// AfterPenalty calls send later, in proportion to what the sender has in progress or delayed. left is the
// time for which the client still waits.
func (t *Ticket) AfterPenalty(left time.Duration, send func()) {
	// These are copies, so that the timer does not keep the request and its value in memory.
	penalties := &t.control.penalties
	sender, bytes := t.sender, t.penaltyBytes
	own := max(penalties.Add(sender, bytes), t.own)
	time.AfterFunc(min(time.Duration(own)*time.Second/refusedBytesPerSecond, left/2, time.Second), func() {
		penalties.Add(sender, -bytes)
		send()
	})
}

// overPenalty reports whether a write's sender has as many delayed replies as it may have writes in
// progress. That slows down a sender that does not wait for its replies.
func (t *Ticket) overPenalty(op *wire.Operation) bool {
	return op.Leader && t.control.penalties.Of(t.sender) >= writeBytesShare
}
