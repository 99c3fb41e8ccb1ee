package backend

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// stream is a queue that keeps the KeyValue writes of one client connection in order. A call that is not such a write has a
// stream of its own. The forwarder's mutex guards a stream.
//
// A stream's attempts in progress are either all at this node, which proposes them in order, or all in messages to one leader,
// which a route delivers in order. After a refusal, a resent message or a change of the leader, the next writes wait until the
// attempts in progress are answered.
//
// For example, a follower has sent the writes 1 to 3, and write 4 waits. The leader applies 1, loses its leadership, and refuses
// 2 and 3. The next message has 2, 3 and 4. Suppose instead that the leader refused only 2, or that only the message with 2 was
// lost. Another attempt would then apply 2 after 3, so 2 fails instead.
type stream struct {
	// key is zero for the stream of a single call.
	key       streamKey
	principal string
	// last is the stream's newest call, and severalBuckets says whether an earlier call was for another bucket.
	last           *call
	severalBuckets bool
	// waiting are the calls that need an attempt, in order.
	waiting []*call
	// pending counts the attempts without an answer, and local says whether they are at this node.
	pending int
	local   bool
	// throttled says that the waiting calls are held back because too many are already submitted to this node.
	throttled bool
	// messages has the attempts in progress that were sent to another node, the oldest first.
	messages []*message
	// term is the leader's term in which all the elements of messages were sent. It is 0 if no further message may be sent until
	// they are answered.
	term uint64
	// refused are the calls whose attempt has failed temporarily. They stay here while pending > 0.
	refused []*call
	// Calls are numbered in the order of their arrival. added is the number of the newest call. ended is the highest number of a
	// call that was attempted and has ended. No call with a number below ended may be attempted again.
	added, ended uint64
	// acknowledged has the revisions of acknowledged writes, sorted by the number of the call. The revision of a write in
	// progress must fit between those of its neighbours here: see stream.acknowledge.
	acknowledged []acknowledgement
	// scheduled is set while the stream is in an outbox, is waiting for a retry in forwarder.paused, or is being submitted to
	// this node. No other code may start an attempt meanwhile.
	scheduled bool
	// exclusive is set, together with scheduled, while a function of Backend.Exclusively runs in this stream.
	exclusive bool
}

type acknowledgement struct {
	number   uint64
	revision int64
}

// streamKey identifies a connection by the inbox of its requests. The inbox is empty for the stream that a principal's writes
// without a reply subject share: see barrier.go.
type streamKey struct{ principal, inbox string }

// hasNext reports whether the first waiting call is an ordinary request that need not wait for a refused call, or for a call in
// another stream.
func (s *stream) hasNext() bool {
	return len(s.waiting) > 0 && len(s.refused) == 0 && s.waiting[0].exclusive == nil && !s.blocked()
}

// maySubmit reports whether the first waiting call may be attempted at this node now.
func (s *stream) maySubmit() bool { return s.hasNext() && (s.pending == 0 || s.local) }

// fitsNode reports whether this node has room for the first waiting call, assuming that the pending calls have the same size. The
// node would refuse an excess of small writes. Large writes always fit, because the node makes them wait.
func (s *stream) fitsNode() bool {
	c := s.waiting[0]
	return len(c.body) > fair.LargeBytes || (s.pending < submittedMax && s.pending*c.size() < inFlightBytesMax)
}

// maySend reports whether the first waiting call may be sent to the leader of a term now.
func (s *stream) maySend(term uint64) bool {
	return s.hasNext() && (s.pending == 0 || (!s.local && s.term != 0 && s.term == term))
}

// overtaken reports whether a pending call must not simply be resent, because a later call has ended, or an earlier call needs
// another attempt first.
func (s *stream) overtaken(c *call) bool {
	return s.ended > c.number || slices.ContainsFunc(s.refused, func(other *call) bool { return other.number < c.number })
}

// acknowledge records a write's revision, and reports false if that contradicts the order of the acknowledged writes. That
// happens if a refused or lost attempt was retried before the forwarder learned that a later write had been applied.
func (s *stream) acknowledge(c *call, revision int64) bool {
	all := s.acknowledged
	i, _ := slices.BinarySearchFunc(all, c.number, func(a acknowledgement, number uint64) int { return cmp.Compare(a.number, number) })
	if (i > 0 && all[i-1].revision > revision) || (i < len(all) && all[i].revision < revision) {
		return false
	}
	s.acknowledged = slices.Insert(all, i, acknowledgement{c.number, revision})
	if c.oldest {
		s.acknowledged = slices.Delete(s.acknowledged, 0, i)
	}
	return true
}

// start takes the first waiting call for an attempt.
func (s *stream) start(local bool) *call {
	c := s.waiting[0]
	s.waiting[0] = nil
	s.waiting = s.waiting[1:]
	s.pending++
	s.local, c.oldest = local, false
	return c
}

// undoStart puts a call back at the front of s.waiting, after stream.start has taken it but no node has received it.
func (s *stream) undoStart(c *call) {
	s.pending--
	s.waiting = slices.Insert(s.waiting, 0, c)
}

// requeue is called when no attempt is pending. It puts the refused calls back before the waiting
// ones, and returns those that must fail because a later write may have taken effect.
func (s *stream) requeue() (overtaken []*call) {
	slices.SortFunc(s.refused, func(a, b *call) int { return cmp.Compare(a.number, b.number) })
	first := len(s.refused)
	for first > 0 && s.refused[first-1].number > s.ended {
		first--
		// Attempts at this node may belong to different terms, so a write that timed out may have taken effect although an
		// earlier write has not.
		if s.local && s.refused[first].refusal.Kind.Unknown() {
			break
		}
	}
	overtaken = s.refused[:first]
	s.waiting = slices.Insert(s.waiting, 0, s.refused[first:]...)
	s.refused = nil
	return overtaken
}

func (s *stream) empty() bool { return s.pending == 0 && len(s.waiting) == 0 && len(s.refused) == 0 }
