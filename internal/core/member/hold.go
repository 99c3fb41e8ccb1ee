package member

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// heldMax and heldBytesMax bound the requests that wait for a leader to be elected.
	heldMax      = 4096
	heldBytesMax = 16 << 20
	// passedMax bounds the requests that were forwarded to the leader and are not answered yet. waitsPassedMax is a separate
	// bound for those whose deadline is more than a request timeout away, because they may wait for a lock at the leader.
	passedMax      = 1024
	waitsPassedMax = 4096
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

// Pass is a request that the code which drives the Member must forward to the leader.
type Pass struct {
	Request
	To uint64
	// Waits is set if the request may wait at the leader for a long time. The wait ends when another leader is elected.
	Waits bool
}

// PassOutcome is the outcome of a request that was forwarded to the leader.
type PassOutcome int

const (
	// PassAnswered: the leader has answered, and the client has the answer.
	PassAnswered PassOutcome = iota
	// PassUnreached: the other node never got the request.
	PassUnreached
	// PassSilent: there was no answer in time.
	PassSilent
	// PassMoved: another leader was elected while the request waited.
	PassMoved
)

// Refused is a request that was not carried out and will not be.
type Refused struct {
	Tag any
	Err error
}

// holder keeps clients' requests while this node is not a serving leader, so that a client sees an election as a short wait and
// not as an error. A request is forwarded to the leader at most once, and is never repeated if it may have been carried out.
type holder struct {
	self  uint64
	held  []Request
	bytes int
	// passed and waits count the forwarded requests that have no outcome yet. waits counts those that may wait for a lock, and
	// passed the others.
	passed, waits int
	// passFrom is the time before which no request is forwarded, because this process was recently paused: see notePause.
	passFrom int64
}

// ErrNoLeader is the error of a request that no leader accepted. Clients also quote this error as the cause of a timeout, when an
// earlier attempt may have taken effect. So the text describes the cluster's state, and says neither that the request had no
// effect nor that the request should be repeated.
func ErrNoLeader(what string) error {
	return api.Errorf(api.KindNoLeader, "no quorum of nodes is in contact with a leader, so no new %s is accepted: check `kvorum status` if the error persists", what)
}

// submit passes a proposal to the replica. A client's write waits behind the requests that are held, because it would overtake
// them if the replica begins to serve in this step.
func (m *Member) submit(p replica.Proposal) {
	if p.Client && len(m.holder.held) > 0 {
		m.hold(Request{Proposal: p, Bytes: len(p.Command)})
		return
	}
	m.Replica.Propose(p)
}

// lead calls r.Lead if this node is a serving leader. Otherwise it forwards the request, or holds it until there is a leader.
func (m *Member) lead(r Request) {
	if m.role.Serving {
		r.Lead(r)
		return
	}
	m.hold(r)
}

// refuse handles a proposal that the replica has refused. If a client's proposal only lacks a leader, it is held or forwarded.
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
	case h.elsewhere(m.role):
		m.pass(r)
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

// due reports whether requests are being held although there is now a leader to take them.
func (h *holder) due(role replica.Role) bool {
	return len(h.held) > 0 && (role.Serving || h.elsewhere(role))
}

// release carries out or forwards the requests that were waiting for a leader, once there is one. It uses the role from the
// previous Effects, so the code that drives the Member has already seen that role.
func (m *Member) release() {
	if !m.holder.due(m.role) {
		return
	}
	held := m.holder.held
	m.holder.held, m.holder.bytes = nil, 0
	for _, r := range held {
		switch {
		case !m.role.Serving:
			m.pass(r)
		case r.Lead != nil:
			r.Lead(r)
		default:
			m.Replica.Propose(r.Proposal)
		}
	}
}

// notePause detects that this process was paused, and then stops forwarding requests to the leader for a while. The requests that
// waited in the node's sockets during the pause are stale: their clients have long since retried them elsewhere. Unlike the check
// of command.Command.IdFloor, this also protects writes without a message id, and clusters below version 8.
func (m *Member) notePause(now int64) {
	if now-m.now > int64(m.timing.Pause()) {
		m.holder.passFrom = now + int64(m.timing.Pause())
	}
}

// pass adds a request to the next Effects.Pass, for the owner to forward to the leader. It refuses a request that was already
// forwarded once, that may be stale (see notePause), or that exceeds the limits.
func (m *Member) pass(r Request) {
	if r.Passed || m.now < m.holder.passFrom {
		m.refused(r.Tag, ErrNoLeader("request"))
		return
	}
	p := Pass{Request: r, To: m.role.Leader, Waits: r.Deadline-m.now > int64(m.timing.Request())}
	count, most := m.holder.slots(p)
	if *count >= r.limit(most) {
		m.refused(r.Tag, api.Errorf(api.KindOverloaded, "too many requests were forwarded to the leader: try again later"))
		return
	}
	*count++
	m.passes = append(m.passes, p)
}

func (h *holder) slots(p Pass) (count *int, most int) {
	if p.Waits {
		return &h.waits, waitsPassedMax
	}
	return &h.passed, passedMax
}

// Passed reports the outcome of a request that was forwarded to the leader. The code that drives the Member calls it during a
// step.
func (m *Member) Passed(p Pass, outcome PassOutcome) {
	count, _ := m.holder.slots(p)
	*count--
	switch outcome {
	case PassUnreached:
		m.refused(p.Tag, ErrNoLeader("request"))
	case PassMoved:
		m.refused(p.Tag, lock.ErrMoved())
	case PassSilent:
		if mutant.Is(mutant.PassedAgain) {
			p.Deadline = m.now + int64(m.timing.LeaderWait())
			m.hold(p.Request)
			return
		}
		m.unanswered = append(m.unanswered, p.Proposal)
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
