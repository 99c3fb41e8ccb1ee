package etcdadmin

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
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// memberPatience is how long the gateway retries a membership change that the leader refuses temporarily, for example during
// another change. changeAttempt is the timeout of the first attempt. The gateway reads the member list again between attempts.
const (
	memberPatience = 3 * time.Second
	changeAttempt  = time.Second
)

// members returns the leader's member list, after a linearizable read has confirmed that there is a leader.
func (s *ClusterServer) members(ctx context.Context) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	if err := s.Store.Confirm(ctx, false); err != nil { // waits for a leader, and fails with the same errors as a read
		return nil, nil, err
	}
	members, header, err := s.askMembers(ctx, 2*s.Store.Timing.Survey(), api.SubjectMemberList, &kvpb.MemberListRequest{})
	return members, header, convert.Error(ctx, err)
}

// latestMembers returns the leader's member list, if it answers at once.
func (s *ClusterServer) latestMembers(ctx context.Context) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	return s.askMembers(ctx, upstream.CatchUpPatience, api.SubjectMemberList, &kvpb.MemberListRequest{})
}

// askMembers sends a request that is answered with the members.
func (s *ClusterServer) askMembers(ctx context.Context, patience time.Duration, subject string, req proto.Message) ([]*kvpb.Member, *pb.ResponseHeader, error) {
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

// memberChange describes a membership change.
type memberChange struct {
	subject string
	request proto.Message
	// may runs etcd's checks of the change against a member list. done reports whether the list already shows the change.
	may  func([]*kvpb.Member) error
	done func([]*kvpb.Member) bool
	// leaderless is the error that etcd returns without a quorum. notYet is the error for a temporary refusal by the leader; if
	// it is nil, the leader's own message is returned.
	leaderless, notYet error
}

// change makes a membership change if etcd would accept it, and returns the new member list. If the leader refuses, etcd's checks
// are repeated, so that the client gets etcd's error where one applies, and otherwise Kvorum's.
//
// A request that gets no reply may have taken effect, for example if it removed the node that the gateway is connected to. change
// then reads the member list to find out.
func (s *ClusterServer) change(ctx context.Context, c memberChange) ([]*kvpb.Member, *pb.ResponseHeader, error) {
	// A slow cluster gets extra time for the checks and the change. Without a leader, the call ends after memberPatience.
	soon, cancel := context.WithTimeout(ctx, memberPatience+2*s.Store.Timing.Request())
	defer cancel()
	defer time.AfterFunc(memberPatience, func() {
		if n, err := s.Store.Status(soon, ""); err != nil || !n.GetReady() {
			cancel()
		}
	}).Stop()
	began, attempt := time.Now(), changeAttempt
	if err := s.Store.NeedRoot(soon); upstream.IsRefused(err) { // the leader checks this too, but etcd reports it before other errors
		return nil, nil, err
	}
	var refusal error
	for unanswered := false; ; unanswered = unanswered || api.KindOf(refusal) == api.KindTimeout {
		members, header, err := s.members(soon)
		if soon.Err() != nil {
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

// refused converts the leader's refusal to etcd's error, in the cases where convert.Error would choose the wrong one.
func (c memberChange) refused(err error) error {
	e, _ := errors.AsType[*api.Error](err)
	switch api.KindOf(err) {
	case api.KindBadRequest: // the request is valid, but the current membership does not allow it
		return status.Error(codes.FailedPrecondition, "kvorum: "+e.Message)
	case api.KindNotFound:
		return rpctypes.ErrGRPCMemberNotFound
	case api.KindUnavailable:
		return cmp.Or(c.notYet, err)
	}
	return err
}

// inSync is etcd's check that a learner has nine tenths of the leader's log.
func (s *ClusterServer) inSync(ctx context.Context, id uint64) error {
	v, err := s.Store.Survey(ctx)
	if err != nil {
		return err
	}
	if m := findMember(v.Teller().Members, id); m.GetStandby() { // the survey does not include standbys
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
