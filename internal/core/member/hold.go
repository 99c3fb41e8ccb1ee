package member

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
)

// heldMax and heldBytesMax bound the requests that wait for a leader to be elected. They have room for the send windows of all
// relays, so that a handover refuses none as overloaded.
const (
	heldMax      = replica.QueueMax
	heldBytesMax = 64 << 20
)

// Request is a client's request that only a leader can carry out. If Lead is nil, it is a proposal for the log. Otherwise the
// leader carries it out by calling Lead with the request.
type Request struct {
	replica.Proposal
	Lead  func(Request)
	Bytes int // the memory that the request takes

	until int64 // when the request stops waiting for a leader
}

// limit returns the bound of a queue for a request of this priority. bulk is the bound for the lowest priority, and each higher
// priority adds half of bulk.
func (r *Request) limit(bulk int) int { return bulk + bulk/2*int(r.Priority) }

// Refused is a request that was not carried out and will not be.
type Refused struct {
	Tag any
	Err error
}

// holder keeps clients' requests while this node may be about to serve as leader: it was just elected, is handing over, or knows
// no leader. Once the node serves, it carries them out in their order. Once another node leads, it refuses them, and their relays
// send them there.
type holder struct {
	self  uint64
	term  uint64 // the Raft term in which the held requests were last checked
	held  []Request
	bytes int
}

// ErrNoLeader is the error of a request that no leader accepted. Clients also quote this error as the cause of a timeout, when an
// earlier attempt may have taken effect. So the text describes the cluster's state, and says neither that the request had no
// effect nor that the request should be repeated.
func ErrNoLeader(what string) *api.Error {
	return api.Errorf(api.KindNoLeader, "no quorum of nodes is in contact with a leader, so no new %s is accepted: check `kvorum status` if the error persists", what)
}

// submit passes a proposal to the replica. A client's write waits behind the requests that are held, because it would overtake
// them if the replica begins to serve in this step.
func (m *Member) submit(p replica.Proposal) {
	if p.Client && (len(m.holder.held) > 0 || !m.inTerm(p)) {
		m.hold(Request{Proposal: p, Bytes: len(p.Command)})
		return
	}
	m.Replica.Propose(p)
}

// inTerm reports whether a proposal may be proposed in the current term.
func (m *Member) inTerm(p replica.Proposal) bool { return p.Term == 0 || p.Term == m.role.Term }

// lead calls r.Lead if this node is a serving leader. Otherwise it holds or refuses the request.
func (m *Member) lead(r Request) {
	if m.role.Serving {
		r.Lead(r)
		return
	}
	m.hold(r)
}

// refuse handles a proposal that the replica has refused. If a client's proposal only lacks a leader, it may be held.
// Any other proposal fails.
func (m *Member) refuse(rf replica.Refusal) {
	switch p := rf.Proposal; {
	case rf.Cause == replica.CauseOverloaded:
		m.refused(p.Tag, api.Errorf(api.KindOverloaded, "too many writes are waiting for the leader: try again later"))
	case p.Client:
		m.hold(Request{Proposal: p, Bytes: len(p.Command)})
	default:
		m.refused(p.Tag, ErrNoLeader("request"))
	}
}

func (m *Member) refused(tag any, err error) {
	if !internal(tag) {
		m.refusals = append(m.refusals, Refused{tag, err})
	}
}

func (m *Member) hold(r Request) {
	h := &m.holder
	switch {
	case h.elsewhere(m.role) || !m.inTerm(r.Proposal):
		m.refused(r.Tag, ErrNoLeader("request"))
	case len(h.held) >= r.limit(heldMax) || h.bytes+r.Bytes > r.limit(heldBytesMax):
		m.refused(r.Tag, api.Errorf(api.KindOverloaded, "too many requests are waiting for a leader: try again later"))
	default:
		r.until = min(r.Deadline, m.now+int64(m.timing.LeaderWait()))
		h.held = append(h.held, r)
		h.bytes += r.Bytes
	}
}

// elsewhere reports whether another node is the leader.
func (h *holder) elsewhere(role replica.Role) bool { return role.Leader != 0 && role.Leader != h.self }

// due reports whether requests are being held although there is now a leader, or a new term.
func (h *holder) due(role replica.Role) bool {
	return len(h.held) > 0 && (role.Serving || h.elsewhere(role) || role.Term != h.term)
}

// release carries out or refuses the requests that need wait no longer. It uses the role from the previous Effects, so the code that
// drives the Member has already seen that role.
func (m *Member) release() {
	h := &m.holder
	if !h.due(m.role) {
		return
	}
	held := h.held
	h.held, h.bytes, h.term = nil, 0, m.role.Term
	for _, r := range held {
		switch {
		case h.elsewhere(m.role) || !m.inTerm(r.Proposal):
			m.refused(r.Tag, ErrNoLeader("request"))
		case !m.role.Serving:
			h.held, h.bytes = append(h.held, r), h.bytes+r.Bytes
		case r.Lead != nil:
			r.Lead(r)
		default:
			m.Replica.Propose(r.Proposal)
		}
	}
}

// expire refuses the requests that have waited too long for a leader.
func (m *Member) expire() {
	h := &m.holder
	h.held = slices.DeleteFunc(h.held, func(r Request) bool {
		if r.until > m.now {
			return false
		}
		h.bytes -= r.Bytes
		m.refused(r.Tag, ErrNoLeader("request"))
		return true
	})
}

// wake returns the earlier of at and the time when the next held request expires.
func (h *holder) wake(at int64) int64 {
	for _, r := range h.held {
		at = min(at, r.until)
	}
	return at
}
