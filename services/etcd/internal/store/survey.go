package store

import (
	"cmp"
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// Survey is what the nodes say of themselves.
type Survey struct {
	Nodes  []*kvpb.StatusResponse // those that answered, one at least
	Leader *kvpb.StatusResponse   // of them; nil while there is none, or it does not answer
}

// Survey asks all nodes that can be reached.
func (s *Store) Survey(ctx context.Context) (*Survey, error) {
	first, err := s.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	return newSurvey(first, s.Others(ctx, first)), nil
}

// SurveyLeader asks only one node and its leader, if that one confirms that it leads. So no
// follower that hangs can delay it.
func (s *Store) SurveyLeader(ctx context.Context) (*Survey, error) {
	first, err := s.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	if first.Leader == first.Node {
		return newSurvey(first, nil), nil
	}
	if first.Leader != "" {
		limited, cancel := context.WithTimeout(ctx, s.Timing.Survey())
		defer cancel()
		if n, err := s.Status(limited, first.Leader); err == nil && n.Leader == n.Node {
			return newSurvey(first, []*kvpb.StatusResponse{n}), nil
		}
	}
	return newSurvey(first, s.Others(ctx, first)), nil
}

func newSurvey(first *kvpb.StatusResponse, others []*kvpb.StatusResponse) *Survey {
	v := &Survey{Nodes: append([]*kvpb.StatusResponse{first}, others...)}
	for _, n := range v.Nodes {
		// One that was cut off may still take itself for the leader.
		if n.Leader == n.Node && (v.Leader == nil || n.Term > v.Leader.Term) {
			v.Leader = n
		}
	}
	return v
}

// Others asks all members but first that first can reach, at the same time, and
// leaves out who does not answer. A standby is not asked: its delay and its alarms do not concern clients.
func (s *Store) Others(ctx context.Context, first *kvpb.StatusResponse) []*kvpb.StatusResponse {
	ctx, cancel := context.WithTimeout(ctx, s.Timing.Survey())
	defer cancel()
	answers := make([]*kvpb.StatusResponse, len(first.Members))
	var wait sync.WaitGroup
	for i, m := range first.Members {
		if m.Name != first.Node && m.Reachable && !m.Standby {
			wait.Go(func() { answers[i], _ = s.Status(ctx, m.Name) })
		}
	}
	wait.Wait()
	return slices.DeleteFunc(answers, func(n *kvpb.StatusResponse) bool { return n == nil })
}

// Teller is the node whose word stands for the store's: the leader, if there is one.
func (v *Survey) Teller() *kvpb.StatusResponse { return cmp.Or(v.Leader, v.Nodes[0]) }

// Member returns the status of the node that the gateway represents: its own if it runs
// inside one, otherwise the leader.
func (s *Store) Member(v *Survey) *kvpb.StatusResponse {
	if s.Node == "" {
		return v.Teller()
	}
	return v.Nodes[0]
}

// StatusHeader is the header of a response that is made of a node's status. The
// node may be behind what clients were told of, their revision may not.
func (s *Store) StatusHeader(n *kvpb.StatusResponse) *pb.ResponseHeader {
	s.raiseFor(n.ClusterUid, &s.revision, n.Revision)
	return &pb.ResponseHeader{ClusterId: n.ClusterId, MemberId: n.NodeId, Revision: s.revision.Load(), RaftTerm: n.Term}
}

// HeaderNow is the header of a response that no node has to give.
func (s *Store) HeaderNow(ctx context.Context) (*pb.ResponseHeader, error) {
	n, err := s.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	return s.StatusHeader(n), nil
}

// Confirm reads something, for the gateway itself: it fails where reads do, a linearizable
// one also without a quorum. While users count, the gateway may read nothing, but a node
// only says so when it could answer: it judges by the state that the answer would come from.
func (s *Store) Confirm(ctx context.Context, serializable bool) error {
	req := &kvpb.RangeRequest{Key: []byte{0}, Limit: 1, KeysOnly: true, Serializable: serializable}
	_, err := s.Call(client.Acting(ctx, ""), api.SubjectRange, req, new(kvpb.RangeResponse))
	if err == convert.ErrNoToken {
		return nil
	}
	return err
}

// Alarms are those that some nodes report of themselves, and all that were raised by hand.
func (v *Survey) Alarms(of ...*kvpb.StatusResponse) (all []*pb.AlarmMember) {
	add := func(id uint64, alarm pb.AlarmType) {
		if !slices.ContainsFunc(all, func(a *pb.AlarmMember) bool { return a.MemberID == id && a.Alarm == alarm }) {
			all = append(all, &pb.AlarmMember{MemberID: id, Alarm: alarm})
		}
	}
	for _, n := range of {
		for _, kind := range n.Alarms {
			switch api.Kind(kind) {
			case api.KindNoSpace:
				add(n.NodeId, pb.AlarmType_NOSPACE)
			case api.KindCorrupt:
				add(n.NodeId, pb.AlarmType_CORRUPT)
			}
		}
	}
	for _, id := range v.Teller().RaisedAlarms {
		add(id, pb.AlarmType_NOSPACE)
	}
	return all
}
