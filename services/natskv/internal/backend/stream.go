package backend

import (
	"cmp"
	"slices"
)

// stream keeps the KeyValue writes of one client connection in order. Any other call has a stream
// of its own. The forwarder's mutex guards it.
//
// The attempts in progress are either all at this node, which proposes them in order, or all in one
// message to the leader. The next writes wait until those are answered. So a write cannot overtake
// another one by taking a different path, or because a message is lost.
//
// For example, a follower has sent the writes 1 to 3, and 4 waits. The leader applies 1, loses its
// leadership, and refuses 2 and 3. The next message is 2, 3, 4. Had it refused only 2, another
// attempt would apply 2 after 3, so 2 fails instead.
type stream struct {
	// key is zero for the stream of a single call.
	key       streamKey
	principal string
	// waiting are the calls that need an attempt, in order.
	waiting []*call
	// pending counts the attempts without an answer, and local says whether they are at this node.
	pending int
	local   bool
	// refused are the calls whose attempt has failed temporarily. They stay here while pending > 0.
	refused []*call
	// added is the number of the newest call, and ended the highest number of an attempted call
	// that has ended. No call below ended may be attempted again.
	added, ended uint64
	// scheduled is set while the stream is in an outbox, is paused, or is being submitted to this
	// node. Nobody else may start an attempt then.
	scheduled bool
}

// streamKey identifies a connection by the inbox of its requests.
type streamKey struct{ principal, inbox string }

// mayStart reports whether the first waiting call may be attempted now, at this node or elsewhere.
func (s *stream) mayStart(local bool) bool {
	return len(s.waiting) > 0 && len(s.refused) == 0 && (s.pending == 0 || local && s.local)
}

// start takes the first waiting call for an attempt.
func (s *stream) start(local bool) *call {
	c := s.waiting[0]
	s.waiting[0] = nil
	s.waiting = s.waiting[1:]
	s.pending++
	s.local = local
	return c
}

// undoStart puts back a call that nobody has received.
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
		// Attempts at this node may belong to different terms, so one that timed out may have
		// taken effect although an earlier one has not.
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
