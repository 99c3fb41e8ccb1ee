package server

import (
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/services/node/wire"
)

// Only the log decides whether a write fits a quota, so a refused one costs as much as any other, and
// a loop of them must be slowed down. The penalty for such a write is a late reply.
//
// Invariant: a request holds nothing that other senders need during its penalty. It has left its pool,
// has released its space on disk, and counts only against its own sender.

// refusedBytesPerSecond is the pace of a sender's writes past a quota.
const refusedBytesPerSecond = 2 << 20

// penalize marks a write that a quota has refused. A batch has one reply, which is delayed only if
// all of its parts are refused.
func (r *request) penalize() {
	b := r.part.in
	switch {
	case b == nil:
		r.penaltyBytes = r.admitted.bytes
	case b.refused.Add(1) == int64(len(b.answers)):
		b.penaltyBytes = int64(len(b.Msg.Data) + len(b.answers)*requestBytes)
	}
}

// sendAfterPenalty sends the reply to a penalized request later, in proportion to what its sender has
// in progress or delayed.
func (r *request) sendAfterPenalty(a wire.Answer) {
	penalties, sender, bytes := r.out.pools.penalties, r.sender, r.penaltyBytes
	own := max(penalties.Add(sender, bytes), r.admitted.own)
	// This copy can send the reply, and does not keep the value in memory.
	reply := &request{out: r.out, local: r.local, done: r.done}
	reply.Msg = &nats.Msg{Reply: r.Msg.Reply, Sub: r.Msg.Sub}
	time.AfterFunc(min(time.Duration(own)*time.Second/refusedBytesPerSecond, r.Left()/2, time.Second), func() {
		penalties.Add(sender, -bytes)
		reply.send(a)
	})
}

// overPenalty reports whether a write's sender has as many delayed replies as it may have writes in
// progress. That slows down a sender that does not wait for its replies.
func (r *request) overPenalty(op *wire.Operation) bool {
	return op.Leader && r.out.pools.penalties.Of(r.sender) >= writeBytesShare
}
