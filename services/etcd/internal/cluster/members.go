package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/store"
)

// memberPatience is how long the leader is asked for a change of the members
// that it refuses for the moment, as while another one is under way. In between, after
// changeAttempt, the gateway looks at the members again.
const (
	memberPatience = 3 * time.Second
	changeAttempt  = time.Second
)

// errOldLeader: the leader's program is one that cannot change members.
var errOldLeader = status.Error(codes.Unavailable, "kvorum: membership changes require a newer version on all nodes: upgrade the others first")

// members are those that the leader knows.
func (s *Server) members(ctx context.Context) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	if err := s.Store.Confirm(ctx, false); err != nil { // it waits for a leader, and fails as every read does
		return nil, nil, err
	}
	members, header, err := s.askMembers(ctx, 2*s.Store.Timing.Survey(), api.SubjectMemberList, &kvpb.MemberListRequest{})
	switch api.KindOf(err) {
	case api.KindUnknownOperation, api.KindUnavailable:
		return nil, nil, errOldLeader // it leads, and does not answer this
	}
	return members, header, convert.Error(ctx, err)
}

// latestMembers returns the leader's member list, if it answers at once.
func (s *Server) latestMembers(ctx context.Context) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	return s.askMembers(ctx, store.CatchUpPatience, api.SubjectMemberList, &kvpb.MemberListRequest{})
}

// askMembers sends a request that is answered with the members.
func (s *Server) askMembers(ctx context.Context, patience time.Duration, subject string, req proto.Message) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	resp := new(kvpb.MembersResponse)
	from, err := s.Store.Exchange(ctx, subject, req, resp)
	if err != nil {
		return nil, nil, err
	}
	s.Store.LearnMembers(resp.Members)
	return resp.Members, s.Store.Header(from, 0), nil
}

// change is a change of the members.
type change struct {
	subject string
	request proto.Message
	// may is what etcd has against it, given the members, and done whether they are as it
	// wants them.
	may  func([]*kvpb.Member) error
	done func([]*kvpb.Member) bool
	// leaderless is etcd's error without a quorum, notYet that for what the leader refuses
	// for now; nil: its own text.
	leaderless, notYet error
}

// change makes a membership change that etcd would accept, and returns the members after it. If the leader
// refuses, etcd's checks are repeated; if they pass, the rule is Kvorum's own. A request without a reply may
// have taken effect, as when the connected node was removed: then the member list decides.
func (s *Server) change(ctx context.Context, c change) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	// A cluster that is slow gets time for the checks and the change. One without a leader does not.
	soon, cancel := context.WithTimeout(ctx, memberPatience+2*s.Store.Timing.Request())
	defer cancel()
	defer time.AfterFunc(memberPatience, func() {
		if n, err := s.Store.Status(soon, ""); err != nil || !n.GetReady() {
			cancel()
		}
	}).Stop()
	began, attempt := time.Now(), changeAttempt
	if err := s.Store.NeedRoot(soon); store.IsRefused(err) { // the leader authorizes as well, but etcd does it first
		return nil, nil, err
	}
	var refusal error
	for unanswered := false; ; unanswered = unanswered || api.KindOf(refusal) == api.KindTimeout {
		members, header, err := s.members(soon)
		if soon.Err() != nil && !errors.Is(err, errOldLeader) {
			err = cmp.Or(c.refused(refusal), c.leaderless)
		}
		switch {
		case err != nil:
			return nil, nil, convert.Error(ctx, err)
		case unanswered && c.done(members):
			return members, header, nil
		}
		if err := c.may(members); err != nil {
			return nil, nil, err
		}
		if refusal != nil && !api.KindOf(refusal).Retryable() {
			return nil, nil, convert.Error(ctx, c.refused(refusal))
		}
		members, header, refusal = s.askMembers(soon, attempt, c.subject, c.request)
		switch kind := api.KindOf(refusal); {
		case refusal == nil:
			return members, header, nil
		case kind == api.KindTimeout:
			attempt += changeAttempt
		case kind.Retryable() && !unanswered && time.Since(began) >= memberPatience:
			return nil, nil, convert.Error(ctx, c.refused(refusal))
		}
	}
}

// refused is etcd's error for one of the leader, where the usual one does not fit.
func (c change) refused(err error) error {
	e, _ := errors.AsType[*api.Error](err)
	switch api.KindOf(err) {
	case api.KindBadRequest: // the request is right, the members are not such
		return status.Error(codes.FailedPrecondition, "kvorum: "+e.Message)
	case api.KindNotFound:
		return rpctypes.ErrGRPCMemberNotFound
	case api.KindUnknownOperation:
		return errOldLeader
	case api.KindUnavailable:
		return cmp.Or(c.notYet, err)
	}
	return err
}

// inSync is etcd's check that a learner has nine tenths of the leader's log.
func (s *Server) inSync(ctx context.Context, id uint64) error {
	v, err := s.Store.Survey(ctx)
	if err != nil {
		return err
	}
	if m := find(v.Teller().Members, id); m.GetStandby() { // the survey leaves it out
		if n, err := s.Store.Status(ctx, m.Name); err == nil {
			v.Nodes = append(v.Nodes, n)
		}
	}
	i := slices.IndexFunc(v.Nodes, func(n *kvpb.StatusResponse) bool { return n.NodeId == id })
	if i < 0 || v.Leader == nil || 10*v.Nodes[i].RaftIndex < 9*v.Leader.RaftIndex {
		return rpctypes.ErrGRPCLearnerNotReady
	}
	return nil
}
