package node

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
)

// principal tells who asks: the principal of the connection, or the user whose token a
// gateway shows. Gateways are anonymous themselves for a moment after users have begun to
// count; who has a user's token could log in with it anyway.
func (n *Node) principal(r *request) (string, error) {
	judge, token := n.published().Judge, r.msg.Header[api.HeaderToken]
	switch {
	case r.from != auth.Gateway && r.from != auth.Anonymous:
		return r.from, nil
	case judge == nil || len(token) == 0:
		return auth.Anonymous, nil
	}
	u, err := n.logins.verify(judge, token[0])
	if err != nil {
		return "", err
	}
	return auth.ID(u), nil
}

// permitted refuses, with an *api.Error, a request that its principal may not make as of p.
// What is judged when it is applied is left to that.
func (r *request) permitted(p *mvcc.Published) error {
	if r.parsed == nil || p.Judge == nil {
		return nil
	}
	switch ask := r.parsed.Ask.(type) {
	case *kvpb.AuthListRequest:
		return p.Judge.MayList(r.parsed.Principal, ask.User, ask.Role)
	case *kvpb.FeedRequest, *kvpb.StatusRequest, *kvpb.AuthStatusRequest, *kvpb.LoginRequest:
		if r.from == auth.Gateway && r.parsed.Principal == auth.Anonymous {
			return nil // what a gateway needs by itself
		}
	}
	return p.Permit(r.parsed.Principal, r.parsed.Needs())
}

// judged has a request go on once it is known that its principal may make it. That can
// take reading the keys of a lease.
type judged struct {
	*request
	next func()
}

func (j judged) run(p *mvcc.Published) {
	if err := j.permitted(p); err != nil {
		j.fail(err)
		return
	}
	j.next()
}

// judge runs next if the request is permitted, as of the state that the node has.
func (n *Node) judge(r *request, next func()) {
	if n.published().Judge == nil {
		next()
		return
	}
	n.readers.await(member.Awaited{Reads: []replica.Read{{Deadline: r.deadline, Tag: judged{r, next}}}})
}

// again runs next when the state has all that was committed by the time of the call.
type again struct {
	*request
	next func()
}

func (a again) run(*mvcc.Published) { a.next() }
