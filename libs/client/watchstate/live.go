package watchstate

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// Live takes an event from the bus. One that follows without a gap is delivered
// even while history is asked for another reason: it needs no answer.
func (s *State) Live(l Live) {
	p := position.Of(l.Event)
	switch {
	case s.begun && !p.After(s.have) && !mistaken("duplicates"):
	case s.full && mistaken("full-forgets"):
		s.have = p
	case s.full:
		s.missing(p)
	case !s.begun:
		s.hold(l)
	case l.Since.After(s.have):
		s.evidence, s.want = true, true
		s.hold(l)
	default:
		s.take(l.Event)
		if !l.More || mistaken("half-revision") {
			s.complete()
		}
	}
}

// Tail takes a tail of the scope.
func (s *State) Tail(t Tail) {
	if s.begun && t.Through.After(s.have) {
		s.missing(t.Through)
	}
}

// Progress takes a progress message. It never moves the position: see Confirm.
func (s *State) Progress(p Progress) {
	if p.Through.After(s.published) {
		s.published = p.Through
	}
	switch {
	case !s.counting:
		s.counting, s.sequence = true, p.Sequence
		return
	case p.Sequence <= s.sequence:
		return
	case p.Sequence > s.sequence+1:
		s.joinAgain()
		s.counting, s.sequence = true, p.Sequence
		return
	}
	s.sequence = p.Sequence
	switch {
	case s.want:
	case !s.anchored && !mistaken("anchor-forgotten"):
		s.want, s.herd = true, true
	case len(s.partial) > 0:
		// The rest of a revision was published before anything after it.
		if p.Through.Revision > s.have.Revision {
			s.missing(api.End(s.have.Revision))
		}
	case mistaken("progress-trusted") && p.Through.After(s.have):
		s.have = p.Through
	}
}

// missing notes that the scope may have events up to p that are not at hand.
func (s *State) missing(p api.Position) {
	if p.After(s.target) {
		s.target = p
	}
	s.evidence, s.want = true, true
}

// hold keeps a live event until the next answer.
func (s *State) hold(l Live) {
	n := eventBytes(l.Event)
	if s.bufferBytes+n > s.config.Limits.BufferBytes {
		s.letGo()
	}
	s.buffer = append(s.buffer, l)
	s.bufferBytes += n
}

// letGo empties the buffer; what it held comes back as history.
func (s *State) letGo() {
	for _, l := range s.buffer {
		s.missing(position.Of(l.Event))
	}
	s.buffer, s.bufferBytes = nil, 0
}

// take moves the position to an event that follows it without a gap.
func (s *State) take(e *kvpb.Event) {
	p := position.Of(e)
	if p.Revision > s.have.Revision {
		s.complete()
	}
	s.have = p
	if s.config.Match == nil || s.config.Match(e.GetKv().GetKey()) {
		if s.config.PartBytes > 0 && s.partialBytes >= s.config.PartBytes {
			s.deliver(true)
		}
		s.partial, s.partialBytes = append(s.partial, e), s.partialBytes+eventBytes(e)
	}
}

// complete makes the revision in partial ready.
func (s *State) complete() { s.deliver(false) }

// deliver makes partial ready. more says that its revision goes on.
func (s *State) deliver(more bool) {
	if len(s.partial) == 0 {
		return
	}
	s.ready = append(s.ready, Revision{Revision: position.Of(s.partial[0]).Revision, Events: s.partial, More: more})
	s.readyBytes += s.partialBytes
	s.partial, s.partialBytes = nil, 0
	if s.readyBytes > s.config.Limits.ReadyBytes {
		s.full = true
	}
}
