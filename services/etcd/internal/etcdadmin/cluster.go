package etcdadmin

import (
	"cmp"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// ClusterServer is the Cluster service. Members are the storage nodes.
type ClusterServer struct {
	Store     *upstream.Store
	Advertise []string // the client URLs to list; none: where the client has reached the gateway
	Address   string   // where the gateway listens
	TLS       bool
	Inside    bool // the gateway runs inside a node
	pb.UnsafeClusterServer
}

// MemberList returns the leader's member list, so that clients see their own changes. If the request is not linearizable and the
// leader does not answer quickly, it returns the list from a node's status instead.
func (s *ClusterServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	ask := s.latestMembers
	if r.Linearizable {
		ask = s.members
	}
	members, header, err := ask(ctx)
	if err == nil && s.Inside {
		_, _ = s.Store.Survey(ctx) // refreshes the nodes' client URLs; a node that does not answer keeps its old ones
	}
	if err = convert.Error(ctx, err); err == nil || upstream.IsRefused(err) || r.Linearizable {
		return &pb.MemberListResponse{Header: header, Members: s.list(ctx, members)}, err
	}
	n, err := s.Store.Status(ctx, "")
	if err != nil {
		return nil, err
	}
	header = s.Store.StatusHeader(n)
	header.Revision = 0 // as in etcd
	return &pb.MemberListResponse{Header: header, Members: s.list(ctx, n.Members)}, nil
}

// MemberAdd reserves a member for the node that will join with the given peer address.
func (s *ClusterServer) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	urls, err := types.NewURLs(r.PeerURLs)
	if err != nil {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	address, unusable := peerAddress(urls)
	members, header, err := s.change(ctx, memberChange{
		subject:    api.SubjectMemberAdd,
		request:    &kvpb.MemberAddRequest{PeerAddress: address, StaysLearner: r.IsLearner},
		may:        func(now []*kvpb.Member) error { return cmp.Or(mayAdd(now, urls.StringSlice()), unusable) },
		done:       func(now []*kvpb.Member) bool { return usesAny(now, urls.StringSlice()) },
		leaderless: rpctypes.ErrGRPCUnhealthy,
	})
	if err != nil {
		return nil, err
	}
	resp := &pb.MemberAddResponse{Header: header, Members: s.list(ctx, members)}
	for _, m := range resp.Members {
		if slices.Equal(m.PeerURLs, urls.StringSlice()) {
			resp.Member = m
		}
	}
	return resp, nil
}

func (s *ClusterServer) MemberRemove(ctx context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	members, header, err := s.change(ctx, memberChange{
		subject:    api.SubjectMemberRemove,
		request:    &kvpb.MemberRemoveRequest{Id: r.ID},
		may:        func(now []*kvpb.Member) error { return mayRemove(now, r.ID) },
		done:       func(now []*kvpb.Member) bool { return findMember(now, r.ID) == nil },
		leaderless: rpctypes.ErrGRPCUnhealthy,
	})
	return &pb.MemberRemoveResponse{Header: header, Members: s.list(ctx, members)}, err
}

func (s *ClusterServer) MemberUpdate(ctx context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	urls, unusable := types.NewURLs(r.PeerURLs)
	address := ""
	if unusable != nil {
		unusable = rpctypes.ErrGRPCMemberBadURLs // invalid URLs crash an etcd member
	} else {
		address, unusable = peerAddress(urls)
	}
	members, header, err := s.change(ctx, memberChange{
		subject:    api.SubjectMemberUpdate,
		request:    &kvpb.MemberUpdateRequest{Id: r.ID, PeerAddress: address},
		may:        func(now []*kvpb.Member) error { return cmp.Or(mayUpdate(now, r.ID, r.PeerURLs), unusable) },
		done:       func(now []*kvpb.Member) bool { return findMember(now, r.ID).GetPeerAddress() == address },
		leaderless: rpctypes.ErrGRPCTimeout,
	})
	return &pb.MemberUpdateResponse{Header: header, Members: s.list(ctx, members)}, err
}

func (s *ClusterServer) MemberPromote(ctx context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	members, header, err := s.change(ctx, memberChange{
		subject: api.SubjectMemberPromote,
		request: &kvpb.MemberPromoteRequest{Id: r.ID},
		may: func(now []*kvpb.Member) error {
			if err := mayPromote(now, r.ID); err != nil {
				return err
			}
			return s.inSync(ctx, r.ID)
		},
		done:       func(now []*kvpb.Member) bool { m := findMember(now, r.ID); return m != nil && !m.Learner },
		leaderless: rpctypes.ErrGRPCNoLeader,
		notYet:     rpctypes.ErrGRPCLearnerNotReady,
	})
	return &pb.MemberPromoteResponse{Header: header, Members: s.list(ctx, members)}, err
}
