package upstream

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

// Survey holds the status that each reachable node has reported.
type Survey struct {
	Nodes  []*kvpb.StatusResponse // the nodes that answered; at least one
	Leader *kvpb.StatusResponse   // one of Nodes; nil if there is no leader or it did not answer
}

// Survey asks all nodes that can be reached.
func (s *Store) Survey(ctx context.Context) (*Survey, error) {
	first, err := s.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	return newSurvey(first, s.Others(ctx, first)), nil
}

// SurveyLeader is like Survey, but asks only one node and the leader that it names, so a follower that hangs cannot delay it. It
// asks all nodes if that leader does not confirm its leadership.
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
		// A partitioned node may still believe that it leads, so the highest term wins.
		if n.Leader == n.Node && (v.Leader == nil || n.Term > v.Leader.Term) {
			v.Leader = n
		}
	}
	return v
}

// Others returns the statuses of the other members that are reachable according to the status first. It asks them concurrently,
// and omits those that do not answer. Standbys are not asked, because their lag and their alarms do not concern clients.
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

// Teller returns the status that represents the cluster: the leader's if there is one, and otherwise the first node's.
func (v *Survey) Teller() *kvpb.StatusResponse { return cmp.Or(v.Leader, v.Nodes[0]) }

// Member returns the status of the node that the gateway represents: the node in whose process the gateway runs, or otherwise the
// leader.
func (s *Store) Member(v *Survey) *kvpb.StatusResponse {
	if s.Node == "" {
		return v.Teller()
	}
	return v.Nodes[0]
}

// StatusHeader returns the header for a response that is built from a node's status. The node may lag, so the header has the
// newest revision that the gateway has seen.
func (s *Store) StatusHeader(n *kvpb.StatusResponse) *pb.ResponseHeader {
	s.raiseFor(n.ClusterUid, &s.revision, n.Revision)
	return &pb.ResponseHeader{ClusterId: n.ClusterId, MemberId: n.NodeId, Revision: s.revision.Load(), RaftTerm: n.Term}
}

// HeaderNow returns a current header, for a response that needs no other request to the nodes.
func (s *Store) HeaderNow(ctx context.Context) (*pb.ResponseHeader, error) {
	n, err := s.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	return s.StatusHeader(n), nil
}

// Confirm checks that the cluster can serve a read; a linearizable read needs a quorum. It reads one key with the gateway's own
// identity. While authentication is enabled, the nodes refuse that read, but the refusal counts as success. A node checks
// permissions against the state that it would read, so it refuses only once it could have answered.
func (s *Store) Confirm(ctx context.Context, serializable bool) error {
	req := &kvpb.RangeRequest{Key: []byte{0}, Limit: 1, KeysOnly: true, Serializable: serializable}
	_, err := s.Call(client.Acting(ctx, ""), api.SubjectRange, req, new(kvpb.RangeResponse))
	if err == convert.ErrNoToken {
		return nil
	}
	return err
}

// Alarms returns the alarms that the given nodes report for themselves, and all alarms that were raised manually.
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
