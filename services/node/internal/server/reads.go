package server

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

var errNoState = api.Errorf(api.KindUnavailable, "this node is starting, or waits for its data: try again, or use another node")

// read returns a handler that answers with the result of a query of the state. The read is linearizable, unless the client has
// asked for a serializable one.
func read[Ask, Response proto.Message](query func(*mvcc.Published, Ask) (Response, error)) handler {
	return readAs(func(p *mvcc.Published, _ string, ask Ask) (Response, error) { return query(p, ask) })
}

// readAs is like read, for a query whose result depends on the principal.
func readAs[Ask, Response proto.Message](query func(*mvcc.Published, string, Ask) (Response, error)) handler {
	serve := func(r *request, p *mvcc.Published) (wire.Answer, error) {
		if !r.Parsed.Serializable {
			if err := p.CheckRemovals(r.Parsed.Ask); err != nil {
				return wire.Answer{}, err
			}
		}
		resp, err := query(p, r.Parsed.Principal, r.Parsed.Ask.(Ask))
		return r.encode(resp, p.Revision, err)
	}
	return func(r *request) {
		rd := &readRequest{request: r, serve: serve}
		if !r.Parsed.Serializable {
			r.server.Raft.Read(rd, r.deadline)
			return
		}
		// No read is routed to a node without a state, but a transaction of reads takes the route of writes.
		if s := r.server; !hasState(s.Raft.State().Index, s.replaying.Load() || s.Data.Rebuilding()) {
			r.Fail(errNoState)
			return
		}
		r.server.Raft.Await(member.Awaited{Revision: r.Parsed.MinRevision, Reads: []replica.Read{{Deadline: r.deadline, Tag: rd}}})
	}
}

func rangeAt(p *mvcc.Published, ask *kvpb.RangeAtRequest) (*kvpb.RangeAtResponse, error) {
	return p.RangeAt(ask, time.Now().UnixNano())
}

func listLeases(p *mvcc.Published, ask *kvpb.LeaseListRequest) (*kvpb.LeaseListResponse, error) {
	return p.Leases(ask.After, ask.Limit)
}

func listAuth(p *mvcc.Published, ask *kvpb.AuthListRequest) (*kvpb.AuthListResponse, error) {
	return p.Auth.List(ask)
}

func electionLeader(p *mvcc.Published, ask *kvpb.LeaderRequest) (*kvpb.LeaderResponse, error) {
	return lock.Leader(p, ask.Name)
}
