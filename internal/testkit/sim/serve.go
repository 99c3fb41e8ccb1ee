package sim

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lease"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// request is what stands behind a proposal, a read or a wait; one of its functions is
// called.
type request struct {
	applied func(mvcc.Result)
	done    func() // a read's
	refuse  func() // certainly or possibly not applied
	refused func() // certainly not applied; nil: refuse
	refusal error  // the member's reason for that, if it has given one
	// lead is what the leader does where there is no command, and told its answer.
	lead  func(at *node, r *request)
	asked member.Request // what lead was called for
	told  func(proto.Message, error)
}

// never says that the request was not carried out and will not be.
func (r *request) never() {
	if r.refused != nil {
		r.refused()
	} else {
		r.refuse()
	}
}

// write brings a client's command into the log. The relay takes all such clients for the connections of one user.
func (n *node) write(c *command.Command, msgID string, r *request) {
	n.writeFrom(resend.Source{Principal: "user"}, c, msgID, r)
}

func (n *node) writeFrom(source resend.Source, c *command.Command, msgID string, r *request) {
	n.relay.take(&resend.Call[*relayed]{
		Request: &relayed{request: r, command: c, msgID: msgID}, Source: &source, Bytes: relayedBytes, Idempotent: msgID != "", MayAddID: true,
	})
}

// propose brings a command of the node's own into the log, if the node leads.
func (n *node) propose(c *command.Command, r *request) {
	data, err := command.Encode(proto.CloneOf(c), "", n.w.principal())
	n.must(err)
	n.replica.Propose(replica.Proposal{Command: data, Deadline: n.now() + n.w.patience, Tag: r})
}

// ask has the leader do something for a client; it may take wait longer than others.
func (n *node) ask(wait int64, idempotent bool, r *request) {
	n.relay.take(&resend.Call[*relayed]{Request: &relayed{request: r, wait: wait}, Idempotent: idempotent, Waits: wait > 0})
}

// read asks for a quorum round: r.done is called once the state is as new as what
// was committed when the round began.
func (n *node) read(r *request) { n.replica.Read(n.reading(r)) }

func (n *node) reading(r *request) replica.Read {
	return replica.Read{Deadline: n.now() + n.w.patience, Tag: r}
}

// renew records a renewal and answers after a quorum round that began after it.
// recorded is when that was.
func (n *node) renew(id int64, reply func(err error, recorded int64)) {
	recordedAt := map[proto.Message]int64{} // by the response of each attempt
	n.ask(0, true, &request{
		refuse: func() { reply(lease.ErrNotLeading, 0) },
		lead: func(at *node, r *request) {
			var resp *kvpb.LeaseKeepAliveResponse
			done := func() {
				at.must(member.Confirm(resp, at.machine.Published()))
				r.told(resp, nil)
			}
			resp = at.member.Renew([]int64{id}, at.now(), at.reading(&request{done: done, refuse: r.refuse}))
			recordedAt[resp] = at.w.now
		},
		told: func(resp proto.Message, _ error) {
			switch recorded := recordedAt[resp]; resp.(*kvpb.LeaseKeepAliveResponse).Leases[0].Error {
			case "":
				reply(nil, recorded)
			case string(api.KindLeaseNotFound):
				reply(lease.ErrNotFound, recorded)
			default:
				reply(lease.ErrExpiring, recorded)
			}
		},
	})
}

// lock puts a contender into the queue and answers when it holds the name or
// the time to wait is over. refuse: it may or may not be in the queue.
func (n *node) lock(ask *kvpb.LockRequest, msgID string, reply func(*kvpb.LockResponse, error), refuse func()) {
	n.ask(ask.WaitMillis*ms, true, &request{
		refuse: refuse,
		lead: func(at *node, r *request) {
			c, err := lock.NewClaim(ask, msgID, auth.Anonymous, "", at.machine.Published().Roster)
			at.must(err)
			t := &turn{n: at, r: r, claim: c, term: at.role.Term, until: at.now() + ask.WaitMillis*ms}
			t.next()
		},
		told: func(resp proto.Message, err error) {
			if err != nil {
				reply(nil, err)
				return
			}
			reply(resp.(*kvpb.LockResponse), nil)
		},
	})
}

// turn is a contender on its way to its turn.
type turn struct {
	n     *node
	r     *request
	claim *lock.Claim
	term  uint64
	until int64
}

// next proposes the contender's next command, or has it wait.
func (t *turn) next() {
	data := t.claim.Command()
	if data == nil {
		t.n.locks.Add(t.claim.Wait(t.term, t.until, t), t.n.now())
		return
	}
	t.n.replica.Propose(replica.Proposal{Command: data, Deadline: t.n.now() + t.n.w.patience, Tag: &request{
		refuse: t.r.refuse,
		applied: func(res mvcc.Result) {
			if err := t.claim.Applied(res); err != nil {
				t.r.told(nil, err)
				return
			}
			t.n.call(t.next)
		},
	}})
}

// serveLocks ends the waits that the state decides.
func (n *node) serveLocks() {
	n.must(n.locks.Settle(n.machine.Published()))
	e := n.locks.Effects()
	for _, w := range e.Begun {
		n.later(w.Until-n.now(), func() { n.call(func() { n.locks.Over(w) }) })
	}
	if len(e.Keep)+len(e.Release)+len(e.Ended) > 0 {
		n.call(func() { n.member.Waited(e, n.turnOver) })
	}
	for _, f := range e.Failed {
		f.Tag.(*turn).r.told(nil, f.Err)
	}
}

// turnOver is the read behind the answer to a wait that has ended.
func (n *node) turnOver(w *lock.Wait) replica.Read {
	t := w.Tag.(*turn)
	return n.reading(&request{
		refuse: func() { t.r.told(nil, lock.ErrMoved()) },
		done: func() {
			resp, _, err := t.claim.Answer(n.machine.Published(), w.First)
			t.r.told(resp, err)
		},
	})
}
