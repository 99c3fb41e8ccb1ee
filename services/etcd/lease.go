package etcd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/leaseinfo"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Bounds of a lease's time to live, etcd's: less is raised to the least, which
// follows from its election timeout.
const (
	minLeaseSeconds = 2
	maxLeaseSeconds = 9_000_000_000
)

// minChosenLease is the lowest id that the gateway chooses for a lease. etcd's recipes for locks and elections
// put the id into a key without leading zeros, and a native queue counts only keys with 16 hex digits.
const minChosenLease = 1 << 60

// leaseServer is the Lease service.
type leaseServer struct {
	store    *upstream.Store
	renewers renewers
	pb.UnimplementedLeaseServer
}

func newLeaseServer(st *upstream.Store, cutOff func() bool) *leaseServer {
	s := &leaseServer{store: st}
	s.renewers = renewers{send: s.renew, timing: st.Timing, cutOff: cutOff}
	return s
}

func (s *leaseServer) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if r.TTL > maxLeaseSeconds {
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	id := cmp.Or(r.ID, minChosenLease+rand.Int64N(math.MaxInt64-minChosenLease+1))
	req := &kvpb.LeaseGrantRequest{Id: id, TtlMillis: 1000 * max(r.TTL, minLeaseSeconds)}
	resp := new(kvpb.LeaseGrantResponse)
	header, err := s.store.Call(ctx, api.SubjectLeaseGrant, req, resp)
	if err != nil {
		return nil, err
	}
	return &pb.LeaseGrantResponse{Header: header, ID: resp.Id, TTL: resp.TtlMillis / 1000}, nil
}

func (s *leaseServer) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if r.ID == 0 {
		return nil, cmp.Or(s.store.NeedLogin(ctx), rpctypes.ErrGRPCLeaseNotFound) // for the store it is no id
	}
	header, err := s.store.Call(ctx, api.SubjectLeaseRevoke, &kvpb.LeaseRevokeRequest{Id: r.ID}, new(kvpb.LeaseRevokeResponse))
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: header}, nil
}

// leaseKeyBytesMax bounds the keys in one response of LeaseTimeToLive.
const leaseKeyBytesMax = 64 << 20

// LeaseTimeToLive of a lease that does not exist is -1, and no error.
func (s *leaseServer) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	var from client.Answerer
	call := func(req *kvpb.LeaseInfoRequest, resp *kvpb.LeaseInfoResponse) (err error) {
		from, err = s.store.Exchange(ctx, api.SubjectLeaseInfo, req, resp)
		return err
	}
	resp, err := leaseinfo.Read(call, r.ID, r.Keys, leaseKeyBytesMax)
	if missing := (*api.Error)(nil); errors.As(err, &missing) && missing.Kind == api.KindLeaseNotFound {
		return &pb.LeaseTimeToLiveResponse{Header: s.store.HeaderAt(missing.Revision), ID: r.ID, TTL: -1}, nil
	}
	if err != nil {
		return nil, convert.Error(ctx, err)
	}
	return &pb.LeaseTimeToLiveResponse{
		Header: s.store.Header(from, from.Revision), ID: r.ID, TTL: resp.LeftMillis / 1000, GrantedTTL: wholeSeconds(resp.TtlMillis), Keys: resp.Keys,
	}, nil
}

// LeaseLeases gives all pages of the store's list.
func (s *leaseServer) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	all := &pb.LeaseLeasesResponse{}
	var ids []int64
	for req, more := new(kvpb.LeaseListRequest), true; more; {
		page := new(kvpb.LeaseListResponse)
		var err error
		if all.Header, err = s.store.Call(ctx, api.SubjectLeaseList, req, page); err != nil {
			return nil, err
		}
		for _, id := range page.Ids {
			ids = append(ids, id)
			req.After = id
		}
		more = page.More
	}
	for _, id := range s.byExpiry(ctx, ids) {
		all.Leases = append(all.Leases, &pb.LeaseStatus{ID: id})
	}
	return all, nil
}

// byExpiry sorts leases as etcd does. If the leader does not tell their times, as one of an earlier
// release does not, they keep their order.
func (s *leaseServer) byExpiry(ctx context.Context, ids []int64) []int64 {
	if len(ids) < 2 {
		return ids
	}
	type expiry struct{ millis, rank int64 }
	began, ends := time.Now(), make(map[int64]expiry, len(ids))
	for some := range slices.Chunk(ids, api.MaxKeepAliveIDs) {
		var resp kvpb.LeaseInfoResponse
		if _, err := s.store.Exchange(ctx, api.SubjectLeaseInfo, &kvpb.LeaseInfoRequest{Ids: some}, &resp); err != nil {
			return ids
		}
		elapsed := time.Since(began).Milliseconds()
		for _, l := range resp.Leases {
			ends[l.Id] = expiry{elapsed + l.LeftMillis, int64(len(ends))}
		}
	}
	slices.SortFunc(ids, func(a, b int64) int {
		return cmp.Or(cmp.Compare(ends[a].millis, ends[b].millis), cmp.Compare(ends[a].rank, ends[b].rank))
	})
	return ids
}

// wholeSeconds is a time to live of a lease that exists. It may have been granted
// in milliseconds; 0 would mean that it does not exist.
func wholeSeconds(millis int64) int64 { return max(millis/1000, 1) }
