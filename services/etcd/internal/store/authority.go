package store

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/authn"
)

// Authority returns the nodes as package authn uses them.
func (s *Store) Authority() authn.Authority {
	return authn.Authority{Store: authStore{s}, OnHub: s.OnHub}
}

// IssuersDigest identifies the issuers of workload tokens that the nearest node accepts.
func (s *Store) IssuersDigest(ctx context.Context) (string, error) {
	n, err := s.Status(ctx, "")
	return n.GetIssuersDigest(), err
}

// authStore implements authn.Store.
type authStore struct{ store *Store }

func (s authStore) Exchange(ctx context.Context, subject string, req, resp proto.Message) (client.Answerer, error) {
	return s.store.Exchange(ctx, subject, req, resp)
}

func (s authStore) Call(ctx context.Context, subject string, req, resp proto.Message) (*pb.ResponseHeader, error) {
	return s.store.Call(ctx, subject, req, resp)
}

func (s authStore) Header(from client.Answerer) *pb.ResponseHeader {
	return s.store.Header(from, from.Revision)
}

func (s authStore) HeaderNow(ctx context.Context) (*pb.ResponseHeader, error) {
	return s.store.HeaderNow(ctx)
}

func (s authStore) ExpectUsers() { s.store.Guarded.Store(true) }
