package server

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// leading is a request that has reached the consensus goroutine of a serving leader. member may be used only on that goroutine.
type leading struct {
	*request
	member *member.Member
	held   member.Request
}

// onLeader returns a handler for a request that needs what only the leader knows: when leases expire, who waits for a lock, or
// which members respond. serve runs on the consensus goroutine. A node that is not the leader holds or refuses the request, as
// it does a write.
func onLeader(serve func(leading)) handler {
	return func(r *request) {
		r.server.Audit.Submitted(&r.Request)
		lead(r, serve, false)
	}
}

var errLate = api.Errorf(api.KindTimeout, "the request has reached a new leader after its time was over")

// lead passes a request to the consensus goroutine, which calls serve. With authentication, the request goes there twice. The
// first time establishes that this node is the leader. A read worker then authorizes the request, and calls lead again with
// allowed set.
func lead(r *request, serve func(leading), allowed bool) {
	left := r.server.Timing.Request() + r.Parsed.Wait() - r.waited
	if left <= 0 {
		r.Fail(errLate)
		return
	}
	r.deadline = r.server.Raft.Now() + int64(left)
	r.server.Raft.OnLeader(r.Proposal(nil, r.deadline, r), len(r.Msg.Data), func(m *member.Member, q member.Request) {
		if allowed || r.server.Raft.State().Judge == nil {
			serve(leading{r, m, q})
			return
		}
		whenPermitted(r, func() { lead(r, serve, true) })
	})
}

// confirmed returns a read that answers r with the result of query. The read runs once a quorum has confirmed that this node is
// still the leader.
func confirmed(r leading, query func(*mvcc.Published) (proto.Message, error)) replica.Read {
	serve := func(r *request, p *mvcc.Published) (wire.Answer, error) {
		resp, err := query(p)
		return r.encode(resp, p.Revision, err)
	}
	return replica.Read{Deadline: r.server.Raft.Deadline(), Tag: &readRequest{request: r.request, serve: serve}}
}

// awaitLock serves a request that may wait for a lock or an election. lead has set the request's deadline so that it allows for
// both a commit and the client's wait.
func awaitLock(r leading) {
	committedBy, waitEnds := r.deadline-int64(max(r.Parsed.Wait()-r.waited, 0)), r.deadline-int64(r.server.Timing.Request())
	r.server.locks.Serve(r.request, r.Parsed, committedBy, waitEnds)
}

// renewLeases renews leases, and answers after a quorum round that started after the renewal. member.Renew explains why.
func renewLeases(r leading) {
	var resp *kvpb.LeaseKeepAliveResponse
	rd := confirmed(r, func(p *mvcc.Published) (proto.Message, error) { return resp, member.Confirm(resp, p) })
	resp = r.member.Renew(r.Parsed.Ask.(*kvpb.LeaseKeepAliveRequest).Ids, r.server.Raft.Now(), rd)
}

// leaseInfo answers with what the state has about a lease, and with the remaining time from the leader's timer.
func leaseInfo(r leading) {
	ask := r.Parsed.Ask.(*kvpb.LeaseInfoRequest)
	_, left, _ := r.member.Leases.Left(ask.Id)
	r.member.ReadInTerm(confirmed(r, func(p *mvcc.Published) (proto.Message, error) {
		resp, err := p.LeaseInfo(r.Parsed.Principal, ask)
		if err == nil {
			resp.LeftMillis = left
		}
		return resp, err
	}))
}

func listMembers(r leading) {
	r.member.ReadInTerm(confirmed(r, func(p *mvcc.Published) (proto.Message, error) { return r.server.Members.Describe(p.Roster), nil }))
}

func changeMembers(r leading) {
	now := r.member.Roster()
	change, id, err := r.server.Members.Plan(now, r.Parsed.Ask)
	if err != nil {
		r.Fail(err)
		return
	}
	r.later = func(res mvcc.Result) {
		resp := r.server.Members.Describe(res.Response.(*command.Roster))
		resp.Id = id
		r.answer(resp, res.Revision, nil)
	}
	if change == nil { // the membership already is as requested
		r.Done(mvcc.Result{Response: now, Revision: r.server.Raft.State().Revision})
		return
	}
	r.member.Change(r.held, change)
}
