package etcdadmin

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Alarm lists the alarms of the nodes, and raises or clears NOSPACE by hand. An alarm that a node
// has raised itself lasts as long as its cause.
func (s *MaintenanceServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	need := s.store.NeedRoot
	if r.Action == pb.AlarmRequest_GET {
		need = s.store.NeedLogin
	}
	if err := need(ctx); err != nil {
		return nil, err
	}
	v, err := s.store.Survey(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.AlarmResponse{Header: s.store.StatusHeader(v.Teller())}
	switch {
	case r.Action == pb.AlarmRequest_GET:
		resp.Alarms = slices.DeleteFunc(v.Alarms(v.Nodes...), func(a *pb.AlarmMember) bool { return r.Alarm != pb.AlarmType_NONE && r.Alarm != a.Alarm })
		for _, n := range v.Nodes {
			if lacksSpace(n) {
				s.listed.Store(n.NodeId, nil)
			}
		}
	case r.Action != pb.AlarmRequest_ACTIVATE && r.Action != pb.AlarmRequest_DEACTIVATE:
		err = status.Errorf(codes.Unimplemented, "kvorum: unknown alarm action %d", r.Action)
	case r.Alarm == pb.AlarmType_NOSPACE:
		resp.Alarms, err = s.setNoSpace(ctx, v, r.MemberID, r.Action == pb.AlarmRequest_ACTIVATE)
	case r.Alarm != pb.AlarmType_NONE && r.Action == pb.AlarmRequest_ACTIVATE:
		err = status.Error(codes.Unimplemented, "kvorum: only the NOSPACE alarm can be activated manually")
	}
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// setNoSpace raises or clears the NOSPACE alarm of a member. It returns the alarm, or nothing if there was no alarm to clear.
func (s *MaintenanceServer) setNoSpace(ctx context.Context, v *upstream.Survey, id uint64, raise bool) ([]*pb.AlarmMember, error) {
	alarm := []*pb.AlarmMember{{MemberID: id, Alarm: pb.AlarmType_NOSPACE}}
	ended := !raise && s.disarmEnded(v, id)
	if !raise && v.Leader != nil && !slices.Contains(v.Leader.RaisedAlarms, id) {
		if ended {
			return alarm, nil
		}
		return nil, nil
	}
	ask := &kvpb.MemberUpdateRequest{Id: id, RaiseAlarm: raise, ClearAlarm: !raise}
	if _, err := s.store.Call(ctx, api.SubjectMemberUpdate, ask, new(kvpb.MembersResponse)); err != nil {
		return nil, err
	}
	return alarm, nil
}

// disarmEnded reports whether a node's NOSPACE alarm was listed to a client and has since cleared itself. It reports each alarm
// only once. In etcd, the alarm would have stayed until it was disarmed, so clients expect the response to their disarm request
// to list the alarm.
func (s *MaintenanceServer) disarmEnded(v *upstream.Survey, id uint64) bool {
	if !slices.ContainsFunc(v.Nodes, func(n *kvpb.StatusResponse) bool { return n.NodeId == id && !lacksSpace(n) }) {
		return false
	}
	_, listed := s.listed.LoadAndDelete(id)
	return listed
}

func lacksSpace(n *kvpb.StatusResponse) bool {
	return slices.Contains(n.Alarms, string(api.KindNoSpace))
}
