package etcd

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
)

// The Lock and Election services are what clients can do themselves with package
// concurrency, done here for those who have no such package. Both use the same
// keys, so that all of them stand in one queue. Errors go out as the package gives
// them, with the code Unknown, as they do from etcd.

// lockServer is the Lock service.
type lockServer struct {
	client *clientv3.Client
	v3lockpb.UnsafeLockServer
}

func (s *lockServer) Lock(ctx context.Context, r *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	ctx, c := passOn(ctx, s.client)
	session, err := orphan(ctx, c, r.Lease)
	if err != nil {
		return nil, err
	}
	m := concurrency.NewMutex(session, string(r.Name))
	if err := m.Lock(ctx); err != nil {
		return nil, err
	}
	return &v3lockpb.LockResponse{Header: m.Header(), Key: []byte(m.Key())}, nil
}

func (s *lockServer) Unlock(ctx context.Context, r *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	ctx, c := passOn(ctx, s.client)
	resp, err := c.Delete(ctx, string(r.Key))
	if err != nil {
		return nil, err
	}
	return &v3lockpb.UnlockResponse{Header: resp.Header}, nil
}

// errNoLeaderKey is etcd's text.
var errNoLeaderKey = errors.New(`"leader" field must be provided`)

// noLease is a lease that does not exist, for sessions that only read: with 0 one
// would be granted.
const noLease = -1

// electionServer is the Election service.
type electionServer struct {
	client *clientv3.Client
	v3electionpb.UnsafeElectionServer
}

func (s *electionServer) Campaign(ctx context.Context, r *v3electionpb.CampaignRequest) (*v3electionpb.CampaignResponse, error) {
	ctx, c := passOn(ctx, s.client)
	session, err := orphan(ctx, c, r.Lease)
	if err != nil {
		return nil, err
	}
	e := concurrency.NewElection(session, string(r.Name))
	if err := e.Campaign(ctx, string(r.Value)); err != nil {
		return nil, err
	}
	won := &v3electionpb.LeaderKey{Name: r.Name, Key: []byte(e.Key()), Rev: e.Rev(), Lease: int64(session.Lease())}
	return &v3electionpb.CampaignResponse{Header: e.Header(), Leader: won}, nil
}

func (s *electionServer) Proclaim(ctx context.Context, r *v3electionpb.ProclaimRequest) (*v3electionpb.ProclaimResponse, error) {
	ctx, _ = passOn(ctx, s.client)
	e, err := s.resume(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	if err := e.Proclaim(ctx, string(r.Value)); err != nil {
		return nil, err
	}
	return &v3electionpb.ProclaimResponse{Header: e.Header()}, nil
}

func (s *electionServer) Resign(ctx context.Context, r *v3electionpb.ResignRequest) (*v3electionpb.ResignResponse, error) {
	ctx, _ = passOn(ctx, s.client)
	e, err := s.resume(ctx, r.Leader)
	if err != nil {
		return nil, err
	}
	if err := e.Resign(ctx); err != nil {
		return nil, err
	}
	return &v3electionpb.ResignResponse{Header: e.Header()}, nil
}

func (s *electionServer) Leader(ctx context.Context, r *v3electionpb.LeaderRequest) (*v3electionpb.LeaderResponse, error) {
	ctx, c := passOn(ctx, s.client)
	session, err := orphan(ctx, c, noLease)
	if err != nil {
		return nil, err
	}
	resp, err := concurrency.NewElection(session, string(r.Name)).Leader(ctx)
	if err != nil {
		return nil, err
	}
	return &v3electionpb.LeaderResponse{Header: resp.Header, Kv: resp.Kvs[0]}, nil
}

func (s *electionServer) Observe(r *v3electionpb.LeaderRequest, stream v3electionpb.Election_ObserveServer) error {
	ctx := stream.Context()
	ctx, c := passOn(ctx, s.client)
	session, err := orphan(ctx, c, noLease)
	if err != nil {
		return err
	}
	for resp := range concurrency.NewElection(session, string(r.Name)).Observe(ctx) {
		if err := stream.Send(&v3electionpb.LeaderResponse{Header: resp.Header, Kv: resp.Kvs[0]}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// resume goes on as the leader that a client was told it is.
func (s *electionServer) resume(ctx context.Context, leader *v3electionpb.LeaderKey) (*concurrency.Election, error) {
	if leader == nil {
		return nil, errNoLeaderKey
	}
	_, c := passOn(ctx, s.client)
	session, err := orphan(ctx, c, leader.Lease)
	if err != nil {
		return nil, err
	}
	return concurrency.ResumeElection(session, string(leader.Name), string(leader.Key), leader.Rev), nil
}

// orphan is a session whose lease, a new one for 0, is the client's to keep alive:
// what it holds must outlive this call and this gateway.
func orphan(ctx context.Context, c *clientv3.Client, lease int64) (*concurrency.Session, error) {
	session, err := concurrency.NewSession(c, concurrency.WithLease(clientv3.LeaseID(lease)), concurrency.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	session.Orphan()
	return session, nil
}

// passOn has the gateway call itself for the user who calls it: with the context, and by the
// client's own, in which a lock that nobody waits for any more is given back.
func passOn(ctx context.Context, c *clientv3.Client) (context.Context, *clientv3.Client) {
	if trace := client.TraceOf(ctx); trace != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, api.HeaderTrace, trace)
	}
	token := client.TokenOf(ctx)
	if token == "" {
		ctx = metadata.AppendToOutgoingContext(ctx, metadataSender, fair.SenderOf(ctx).Name)
		return ctx, c
	}
	his := clientv3.NewCtxClient(metadata.AppendToOutgoingContext(context.Background(), etcdauth.MetadataSession, token))
	his.KV, his.Lease, his.Watcher = c.KV, c.Lease, c.Watcher
	return metadata.AppendToOutgoingContext(ctx, etcdauth.MetadataSession, token), his
}
