package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/authn"
)

// authority returns the nodes as package authn uses them.
func (s *store) authority() authn.Authority {
	return authn.Authority{Store: authStore{s}, OnHub: s.onHub}
}

// issuersDigest identifies the issuers of workload tokens that the nearest node accepts.
func (s *store) issuersDigest(ctx context.Context) (string, error) {
	n, err := s.status(ctx, "")
	return n.GetIssuersDigest(), err
}

// authStore implements authn.Store.
type authStore struct{ store *store }

func (s authStore) Exchange(ctx context.Context, subject string, req, resp proto.Message) (client.Answerer, error) {
	return s.store.exchange(ctx, subject, req, resp)
}

func (s authStore) Call(ctx context.Context, subject string, req, resp proto.Message) (*pb.ResponseHeader, error) {
	return s.store.call(ctx, subject, req, resp)
}

func (s authStore) Header(from client.Answerer) *pb.ResponseHeader {
	return s.store.header(from, from.Revision)
}

func (s authStore) HeaderNow(ctx context.Context) (*pb.ResponseHeader, error) {
	return s.store.headerNow(ctx)
}

func (s authStore) ExpectUsers() { s.store.guarded.Store(true) }
