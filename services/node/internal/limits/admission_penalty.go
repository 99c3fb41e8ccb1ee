package limits

import (
	"time"

	"github.com/kvorum/kvorum/services/node/wire"
)

// Whether a write fits a quota is decided only when the write is applied. So a refused write costs as much as a successful write,
// and a client that repeats it in a loop must be slowed down. The node does that by delaying the reply, which is called a
// penalty.
//
// Invariant: while its reply is delayed, a request holds nothing that other senders need. The request has left its pool, has
// released its reservation of disk space, and counts only against its own sender.

// refusedBytesPerSecond is the rate to which a sender's writes are slowed down while a quota refuses them.
const refusedBytesPerSecond = 2 << 20

// Penalize marks a write that a quota has refused, so that its reply is delayed.
func (t *Ticket) Penalize() { t.penaltyBytes = t.bytes }

// PenalizeBatch marks a batch whose parts were all refused by a quota, so that its reply is delayed.
func (t *Ticket) PenalizeBatch(bodyBytes, parts int) {
	t.penaltyBytes = int64(bodyBytes + parts*requestBytes)
}

// Penalized reports whether the reply must be sent with AfterPenalty.
func (t *Ticket) Penalized() bool { return t.penaltyBytes > 0 }

// AfterPenalty calls send after a delay that is proportional to the bytes of the sender's requests that are in progress or have
// delayed replies. left is the time until the client stops waiting for the reply.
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

// overPenalty reports whether a write must be refused because the sender's writes with delayed replies add up to its whole share
// of the pool of writes. That slows down a sender that does not wait for its replies.
func (t *Ticket) overPenalty(op *wire.Operation) bool {
	return op.Leader && t.control.penalties.Of(t.sender) >= writeBytesShare
}
