package sim

import (
	"errors"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
)

// relayedBytes is what each write takes of the send window, which thus has room for 24 of a connection.
const relayedBytes = 256 << 10

// relay takes the requests of a node's clients to the leader by the rules of package resend, as the storage node's relay does.
type relay struct {
	n      *node
	queue  *resend.Queue[*relayed]
	routes map[*node]*relayRoute
	timer  int64 // when the calls are next checked for their expiry, or 0
}

// relayed is a client's request at its relay.
type relayed struct {
	*request
	command *command.Command // nil if the leader calls request.lead instead
	msgID   string
	addedID bool
	idFloor uint64 // of an added id
	wait    int64  // how much longer than others it may take
}

// relayRoute carries a relay's attempts to another node in their order, and the answers back. Once it is closed, it loses them all.
type relayRoute struct {
	from, to         *node
	fromLife, toLife int
	attempts         []func()
	closed           bool
}

func newRelay(n *node) *relay {
	return &relay{n: n, queue: resend.New[*relayed](nameOf(n.id), 0), routes: map[*node]*relayRoute{}}
}

func nameOf(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 10)
}

func (r *relay) nodeNamed(name string) *node {
	id, err := strconv.Atoi(name)
	r.n.must(err)
	return r.n.w.nodes[id-1]
}

// take queues a request. The node's next step sends it.
func (r *relay) take(c *resend.Call[*relayed]) {
	c.Timeout, c.LeaderWait = time.Duration(r.n.w.patience+c.Request.wait), timing.Scale(0).LeaderWait()
	r.queue.Add(r.n.now(), c)
	r.n.call(func() {})
}

// send makes the attempts that are due, and keeps a timer running while calls are unanswered.
func (r *relay) send() {
	leader, term := r.queue.Leader()
	for _, a := range r.queue.Send(r.n.now()) {
		if a.AddID {
			a.Request.msgID, a.Request.addedID = "added-"+strconv.FormatInt(r.n.w.id(), 10), true
			if a.Request.command != nil {
				a.Request.msgID, a.Request.idFloor = r.n.machine.Published().AddedID(a.Request.msgID)
			}
		}
		r.attempt(a, r.nodeNamed(leader), term)
	}
	if r.queue.InFlight() > 0 || r.queue.Backlogged() {
		r.n.w.setTimer(&r.timer, r.n.w.now+int64(resend.RetryPause), r.n.later, func() { r.n.call(r.expire) })
	}
}

func (r *relay) expire() {
	for _, other := range r.n.w.nodes {
		if via := r.routes[other]; via != nil && !via.open() {
			delete(r.routes, other)
			r.queue.Disconnected(r.n.now(), nameOf(other.id))
		}
	}
	ended, _ := r.queue.Expire(r.n.now(), func(name string) bool {
		other := r.nodeNamed(name)
		return other.up && !other.paused && !r.n.cutOffFrom(other)
	})
	for _, e := range ended {
		e.Request.tell(e.Verdict, nil)
	}
}

// attempt has a node serve a call, and passes the answer to the queue.
func (r *relay) attempt(a resend.Attempt[*relayed], to *node, term uint64) {
	q, there, back := a.Request, func(serve func()) { serve() }, r.n.arrive
	if to != r.n {
		r.n.w.report.Relayed++
		via := r.routeTo(to)
		there, back = via.carry, via.carryBack
	}
	answer := func(outcome resend.Outcome, revision int64, tell func()) {
		back(func() {
			if _, verdict := r.queue.Answered(r.n.now(), a.ID, outcome, revision); verdict != resend.Pending {
				q.tell(verdict, tell)
			}
		})
	}
	at := &request{lead: q.lead, refuse: func() { answer(resend.Uncertain, 0, q.refuse) }}
	at.refused = func() {
		if api.KindOf(at.refusal) == api.KindNoLeader {
			answer(resend.Deferred, 0, q.never)
		} else {
			answer(resend.Refused, 0, q.never)
		}
	}
	at.applied = func(res mvcc.Result) {
		if q.addedID && res.Err != nil && res.Err.Message == mvcc.ErrFloorExpired.Message {
			at.refuse()
			return
		}
		outcome, revision := resend.Succeeded, res.Revision
		if res.Err != nil {
			outcome = resend.Failed
		}
		if res.Duplicate && q.addedID {
			r.n.w.report.RelayedTwice++
			res.Duplicate = false
		}
		answer(outcome, revision, func() { q.applied(res) })
	}
	at.told = func(m proto.Message, err error) {
		outcome := resend.Succeeded
		if e, ok := errors.AsType[*api.Error](err); ok && e.Error() == lock.ErrMoved().Error() {
			outcome = resend.Interrupted
		}
		answer(outcome, 0, func() { q.told(m, err) })
	}
	p := replica.Proposal{MsgID: q.msgID, Client: true, Tag: at}
	left := int64(a.Timeout - a.Waited)
	if q.command == nil {
		there(func() { to.serveLead(p, left) })
		return
	}
	data, err := command.Encode(proto.CloneOf(q.command), q.msgID, r.n.w.principal())
	r.n.must(err)
	if a.Repeat {
		data = command.AppendAddedIDFloor(data, q.idFloor)
	}
	p.Command, p.Term, p.Sender = data, term, nameOf(r.n.id)
	there(func() { to.serveWrite(p, left) })
}

// tell passes a verdict to the client. answer passes on the leader's answer.
func (q *relayed) tell(verdict resend.Verdict, answer func()) {
	switch verdict {
	case resend.Answer:
		answer()
	case resend.NoEffect, resend.Unsent:
		q.never()
	default:
		q.refuse()
	}
}

// serveWrite has the next step propose a relayed write, which may take the time left.
func (n *node) serveWrite(p replica.Proposal, left int64) {
	p.Deadline = n.now() + left
	n.in.Proposals = append(n.in.Proposals, p)
	n.call(func() {})
}

// serveLead is like serveWrite, for a request that has no command.
func (n *node) serveLead(p replica.Proposal, left int64) {
	p.Deadline = n.now() + left
	n.in.Leads = append(n.in.Leads, member.Request{Proposal: p, Lead: func(q member.Request) {
		r := p.Tag.(*request)
		r.asked = q
		r.lead(n, r)
	}})
	n.call(func() {})
}

func (n *node) cutOffFrom(other *node) bool {
	return n.w.net.IsCut(cluster, n.id, other.id) || n.w.net.IsCut(cluster, other.id, n.id)
}

// routeTo returns the route to a node. If the last one has closed, the queue learns of that only later, as in the storage node.
func (r *relay) routeTo(to *node) *relayRoute {
	via := r.routes[to]
	if via != nil && !via.open() {
		r.n.later(r.n.w.between(0, resend.Grace.Milliseconds()), func() {
			r.n.call(func() { r.queue.Disconnected(r.n.now(), nameOf(to.id)) })
		})
		via = nil
	}
	if via == nil {
		via = &relayRoute{from: r.n, to: to, fromLife: r.n.life, toLife: to.life}
		r.routes[to] = via
	}
	return via
}

func (via *relayRoute) open() bool {
	via.closed = via.closed || !via.to.up || via.to.life != via.toLife || via.from.life != via.fromLife || via.from.cutOffFrom(via.to)
	return !via.closed
}

// carry delivers an attempt. Where the network loses messages, that closes the route now and then.
func (via *relayRoute) carry(serve func()) {
	w := via.from.w
	via.attempts = append(via.attempts, serve)
	via.closed = via.closed || (!w.ending && w.rng.Int64N(10_000) < w.o.NetLoss)
	w.after(w.between(0, 3), func() {
		via.to.put(func() {
			if via.open() { // each delivery takes the oldest attempt
				next := via.attempts[0]
				via.attempts = via.attempts[1:]
				next()
			}
		})
	})
}

// carryBack delivers an answer. Answers may overtake each other.
func (via *relayRoute) carryBack(answer func()) {
	via.from.w.after(via.from.w.between(0, 3), func() {
		if via.open() {
			via.from.arrive(answer)
		}
	})
}
