package member

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/lock"
	"github.com/kvorum/kvorum/libs/core/mutant"
	"github.com/kvorum/kvorum/libs/core/replica"
)

const (
	// heldMax and heldBytesMax bound the requests that wait for one.
	heldMax      = 4096
	heldBytesMax = 16 << 20
	// passedMax bounds the requests that were passed on and are not answered yet,
	// waitsPassedMax those among them that have more than a request's timeout left: they may
	// wait for a lock at the leader.
	passedMax      = 1024
	waitsPassedMax = 4096
)

// Request is a client's request that only a leader can carry out: a proposal, or
// with Lead something that the leader does, and is given the request for.
type Request struct {
	replica.Proposal
	Lead  func(Request)
	Bytes int // what it takes in memory

	until int64 // it is held so long
}

// limit returns a bound as it applies to the request: half as much again for each priority above bulk.
func (r *Request) limit(bulk int) int { return bulk + bulk/2*int(r.Priority) }

// Pass is a request on its way to the leader.
type Pass struct {
	Request
	To uint64
	// Waits: it may wait for long at the leader, and ends when another one is elected.
	Waits bool
}

// PassOutcome is what became of a request that was passed on.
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

// holder keeps the requests of clients while this node does not serve: an election
// is a short wait for a client, not an error. It passes a request on once at most,
// and never repeats one that may have been carried out.
type holder struct {
	self  uint64
	held  []Request
	bytes int
	// passed and waits count what was passed on and has no outcome.
	passed, waits int
	// passFrom is the time before which nothing is passed on: see notePause.
	passFrom int64
}

// ErrNoLeader is the error of a request that no leader took. Clients also quote it as the cause of a
// timeout, when an earlier attempt may have taken effect. So its text describes the cluster, and says
// neither that the request had no effect nor that it should be repeated.
func ErrNoLeader(what string) error {
	return api.Errorf(api.KindNoLeader, "no quorum of nodes is in contact with a leader, so no new %s is accepted: check `kvorum status` if the error persists", what)
}

// lead carries out a request of the leader's, or keeps it for one.
func (m *Member) lead(r Request) {
	if m.role.Serving {
		r.Lead(r)
		return
	}
	m.hold(r)
}

// refuse ends a proposal that was not proposed, or keeps it for a leader.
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

// elsewhere: another node leads.
func (h *holder) elsewhere(role replica.Role) bool { return role.Leader != 0 && role.Leader != h.self }

// due: there is a leader for what is held.
func (h *holder) due(role replica.Role) bool {
	return len(h.held) > 0 && (role.Serving || h.elsewhere(role))
}

// release hands what was held to the leader, after the owner has heard of it.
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

// notePause keeps a node that was paused from passing on the requests that waited in its sockets: their clients have
// long repeated them elsewhere. It also covers writes without a message id, and clusters below version 8.
func (m *Member) notePause(now int64) {
	if now-m.now > int64(m.timing.Pause()) {
		m.holder.passFrom = now + int64(m.timing.Pause())
	}
}

// pass has a request sent to the leader.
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

// Passed takes, in a step, what became of a Pass.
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

// expire refuses what has been held for too long.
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

// wake is when expire is due at the latest.
func (h *holder) wake(at int64) int64 {
	for _, r := range h.held {
		at = min(at, r.until)
	}
	return at
}
