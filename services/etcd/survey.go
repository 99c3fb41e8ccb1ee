package etcd

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// survey is what the nodes say of themselves.
type survey struct {
	nodes  []*kvpb.StatusResponse // those that answered, one at least
	leader *kvpb.StatusResponse   // of them; nil while there is none, or it does not answer
}

func (s *store) survey(ctx context.Context) (*survey, error) {
	first, err := s.status(ctx, "")
	if err != nil {
		return nil, err
	}
	return newSurvey(first, s.others(ctx, first)), nil
}

// surveyLeader asks only one node and its leader, if that one confirms that it leads. So no
// follower that hangs can delay it.
func (s *store) surveyLeader(ctx context.Context) (*survey, error) {
	first, err := s.status(ctx, "")
	if err != nil {
		return nil, err
	}
	if first.Leader == first.Node {
		return newSurvey(first, nil), nil
	}
	if first.Leader != "" {
		limited, cancel := context.WithTimeout(ctx, s.timing.Survey())
		defer cancel()
		if n, err := s.status(limited, first.Leader); err == nil && n.Leader == n.Node {
			return newSurvey(first, []*kvpb.StatusResponse{n}), nil
		}
	}
	return newSurvey(first, s.others(ctx, first)), nil
}

func newSurvey(first *kvpb.StatusResponse, others []*kvpb.StatusResponse) *survey {
	v := &survey{nodes: append([]*kvpb.StatusResponse{first}, others...)}
	for _, n := range v.nodes {
		// One that was cut off may still take itself for the leader.
		if n.Leader == n.Node && (v.leader == nil || n.Term > v.leader.Term) {
			v.leader = n
		}
	}
	return v
}

// others asks all members but first that first can reach, at the same time, and
// leaves out who does not answer. A standby is not asked: its delay and its alarms do not concern clients.
func (s *store) others(ctx context.Context, first *kvpb.StatusResponse) (answered []*kvpb.StatusResponse) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.Survey())
	defer cancel()
	answers := make([]*kvpb.StatusResponse, len(first.Members))
	var wait sync.WaitGroup
	for i, m := range first.Members {
		if m.Name != first.Node && m.Reachable && !m.Standby {
			wait.Go(func() { answers[i], _ = s.status(ctx, m.Name) })
		}
	}
	wait.Wait()
	for _, a := range answers {
		if a != nil {
			answered = append(answered, a)
		}
	}
	return answered
}

// teller is the node whose word stands for the store's: the leader, if there is one.
func (v *survey) teller() *kvpb.StatusResponse {
	if v.leader != nil {
		return v.leader
	}
	return v.nodes[0]
}

// member returns the status of the node that the gateway represents: its own if it runs
// inside one, otherwise the leader.
func (s *store) member(v *survey) *kvpb.StatusResponse {
	if s.node == "" {
		return v.teller()
	}
	return v.nodes[0]
}

// statusHeader is the header of a response that is made of a node's status. The
// node may be behind what clients were told of, their revision may not.
func (s *store) statusHeader(n *kvpb.StatusResponse) *pb.ResponseHeader {
	s.raiseFor(n.ClusterUid, &s.revision, n.Revision)
	return &pb.ResponseHeader{ClusterId: n.ClusterId, MemberId: n.NodeId, Revision: s.revision.Load(), RaftTerm: n.Term}
}

// headerNow is the header of a response that no node has to give.
func (s *store) headerNow(ctx context.Context) (*pb.ResponseHeader, error) {
	n, err := s.status(ctx, "")
	if err != nil {
		return nil, err
	}
	return s.statusHeader(n), nil
}

// confirm reads something, for the gateway itself: it fails where reads do, a linearizable
// one also without a quorum. While users count, the gateway may read nothing, but a node
// only says so when it could answer: it judges by the state that the answer would come from.
func (s *store) confirm(ctx context.Context, serializable bool) error {
	req := &kvpb.RangeRequest{Key: []byte{0}, Limit: 1, KeysOnly: true, Serializable: serializable}
	_, err := s.call(client.Acting(ctx, ""), api.SubjectRange, req, new(kvpb.RangeResponse))
	if err == convert.ErrNoToken {
		return nil
	}
	return err
}
