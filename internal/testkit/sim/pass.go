package sim

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
)

// forwardedRequest is a request that a node has passed on to the leader, past the peers' queues
// but not over links that are cut.
type forwardedRequest struct {
	n, to *node
	member.Pass
	over bool
}

func (n *node) pass(p member.Pass) {
	s := &forwardedRequest{n: n, to: n.w.nodes[p.To-1], Pass: p}
	n.w.report.Passed++
	if p.Waits {
		n.passed = append(n.passed, s)
	}
	n.later(p.Deadline-n.now(), func() { s.end(member.PassSilent, nil) })
	n.w.after(n.w.between(0, 3), func() {
		switch {
		case !s.to.up:
			s.travel(func() { s.end(member.PassUnreached, nil) })
		case !s.cut():
			s.to.arrive(s.arrive)
		}
	})
}

func (s *forwardedRequest) cut() bool {
	return s.n.w.net.IsCut(cluster, s.n.id, s.to.id) || s.n.w.net.IsCut(cluster, s.to.id, s.n.id)
}

// arrive has the other node serve the request.
func (s *forwardedRequest) arrive() {
	from, here := s.Tag.(*request), s.to
	back := func(do func()) { s.travel(func() { s.end(member.PassAnswered, do) }) }
	r := &request{
		lead:    from.lead,
		applied: func(res mvcc.Result) { back(func() { from.applied(res) }) },
		told:    func(m proto.Message, err error) { back(func() { from.told(m, err) }) },
		refuse:  func() { back(from.refuse) },
		refused: func() { back(from.never) },
	}
	deadline := here.now() + s.Deadline - s.n.now()
	if s.Lead != nil {
		here.in.Leads = append(here.in.Leads, here.asking(deadline, true, r))
		here.call(func() {})
		return
	}
	p := s.Proposal
	p.Deadline, p.Passed, p.Tag = deadline, true, r
	here.replica.Propose(p)
}

// travel takes an answer back.
func (s *forwardedRequest) travel(do func()) {
	life := s.n.life
	s.n.w.after(s.n.w.between(0, 3), func() {
		if s.n.life == life && !s.cut() {
			s.n.arrive(do)
		}
	})
}

// end tells the node, once, what became of the request.
func (s *forwardedRequest) end(outcome member.PassOutcome, tell func()) {
	if s.over {
		return
	}
	s.over = true
	s.n.call(func() {
		s.n.member.Passed(s.Pass, outcome)
		if tell != nil {
			tell()
		}
	})
}

// moved ends the requests that wait at a leader which is none any more.
func (n *node) moved() {
	for _, s := range n.passed {
		s.end(member.PassMoved, nil)
	}
	n.passed = nil
}
