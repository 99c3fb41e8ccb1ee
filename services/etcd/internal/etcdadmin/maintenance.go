package etcdadmin

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/svc/etcdstatus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// ClusterVersion is the etcd cluster version whose API the gateway implements.
var ClusterVersion = version.V3_7

// MaintenanceServer implements the Maintenance service. Clients treat a gateway as an etcd member. A gateway inside a node reports that
// node's status, and any other gateway reports the leader's. Calls that only etcd's leader serves work at every gateway.
type MaintenanceServer struct {
	store     *upstream.Store
	log       *slog.Logger
	snapshots chan struct{} // a semaphore that limits the snapshots being written
	listed    sync.Map      // the ids of nodes whose own NOSPACE alarm was listed, and not disarmed since
	pb.UnsafeMaintenanceServer
}

// NewMaintenanceServer returns the service.
func NewMaintenanceServer(st *upstream.Store, log *slog.Logger) *MaintenanceServer {
	return &MaintenanceServer{store: st, log: log, snapshots: make(chan struct{}, snapshotsMax)}
}

// Status reports the status of the node that the gateway represents.
func (s *MaintenanceServer) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	if err := s.store.NeedLogin(ctx); err != nil {
		return nil, err
	}
	v, err := s.store.Survey(ctx)
	if err != nil {
		return nil, err
	}
	n := s.store.Member(v)
	resp := &pb.StatusResponse{
		Header: s.store.StatusHeader(n), Version: version.Version, StorageVersion: ClusterVersion.String(),
		DbSize: etcdstatus.Size(n), DbSizeInUse: etcdstatus.SizeInUse(n), DbSizeQuota: etcdstatus.Quota(n),
		RaftIndex: n.CommitIndex, RaftAppliedIndex: n.AppliedIndex, RaftTerm: n.Term,
		DowngradeInfo: &pb.DowngradeInfo{},
		IsLearner:     slices.ContainsFunc(n.Members, func(m *kvpb.Member) bool { return m.Name == n.Node && m.Learner }),
	}
	if i := slices.IndexFunc(n.Members, func(m *kvpb.Member) bool { return m.Leader }); i >= 0 {
		resp.Leader = n.Members[i].Id
	} else {
		resp.Errors = append(resp.Errors, status.Convert(rpctypes.ErrGRPCNoLeader).Message())
	}
	for _, a := range v.Alarms(v.Nodes...) {
		resp.Errors = append(resp.Errors, a.String())
	}
	return resp, nil
}

// Defragment defragments the nodes one at a time, so that the other nodes stay fast. It skips nodes that cannot be reached.
func (s *MaintenanceServer) Defragment(ctx context.Context, _ *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	if err := s.store.NeedRoot(ctx); err != nil {
		return nil, err
	}
	v, err := s.store.Survey(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range v.Nodes {
		if _, err := s.store.Client.Defragment(ctx, n.Node); err != nil {
			return nil, convert.Error(ctx, s.store.Refused(err))
		}
	}
	return &pb.DefragmentResponse{}, nil
}

// MoveLeader transfers the leadership to a voting member. It fails with etcd's "not leader" error if there is no leader.
func (s *MaintenanceServer) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.store.NeedRoot(ctx); err != nil {
		return nil, err
	}
	n, err := s.store.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(n.Members, func(m *kvpb.Member) bool { return m.Id == r.TargetID && !m.Learner })
	switch {
	case n.Leader == "":
		return nil, rpctypes.ErrGRPCNotLeader
	case i < 0:
		return nil, rpctypes.ErrGRPCBadLeaderTransferee
	}
	if _, err := s.store.Call(ctx, api.SubjectMoveLeader, &kvpb.MoveLeaderRequest{To: n.Members[i].Name}, new(kvpb.MoveLeaderResponse)); err != nil {
		return nil, err
	}
	return &pb.MoveLeaderResponse{}, nil
}

// Downgrade validates the request as etcd does, but never starts a downgrade, because the store has no etcd version.
func (s *MaintenanceServer) Downgrade(ctx context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	if err := s.store.NeedRoot(ctx); err != nil {
		return nil, err
	}
	switch r.Action {
	case pb.DowngradeRequest_VALIDATE, pb.DowngradeRequest_ENABLE:
		target := ClusterVersion
		if target.Set(r.Version) != nil && target.Set(r.Version+".0") != nil {
			return nil, rpctypes.ErrGRPCWrongDowngradeVersionFormat
		}
		if err := s.store.Confirm(ctx, false); err != nil {
			return nil, err
		}
		if target.Major != ClusterVersion.Major || target.Minor != ClusterVersion.Minor-1 {
			return nil, rpctypes.ErrGRPCInvalidDowngradeTargetVersion
		}
		return nil, status.Errorf(codes.Unimplemented, "kvorum: downgrade is not supported: the store has no etcd version, and the gateway implements the API of %s", version.Cluster(ClusterVersion.String()))
	case pb.DowngradeRequest_CANCEL: // etcd returns no error if there is no downgrade to cancel
		h, err := s.store.HeaderNow(ctx)
		if err != nil {
			return nil, err
		}
		return &pb.DowngradeResponse{Header: h, Version: version.Cluster(ClusterVersion.String())}, nil
	}
	return nil, status.Error(codes.Unknown, "etcdserver: unknown method")
}

// Hash returns the result of HashKV for the current revision.
func (s *MaintenanceServer) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	h, err := s.HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: h.Header, Hash: h.Hash}, nil
}

// HashKV hashes the keys that exist at a revision. Unlike in etcd, the hash does not cover their history. The same state has the
// same hash, whichever gateway and node answer.
func (s *MaintenanceServer) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := s.store.NeedRoot(ctx); err != nil {
		return nil, err
	}
	n, err := s.store.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	_, compacted := s.store.Seen() // the node may not have applied the latest compaction yet
	sum, header, err := s.hash(ctx, max(r.Revision, 0))
	if err != nil {
		return nil, err
	}
	return &pb.HashKVResponse{
		Header: header, Hash: sum, HashRevision: cmp.Or(max(r.Revision, 0), header.Revision),
		CompactRevision: cmp.Or(max(n.Compacted, compacted), -1), // etcd has -1 for a store that was never compacted
	}, nil
}
