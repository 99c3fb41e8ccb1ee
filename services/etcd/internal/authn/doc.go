// Package authn finds out who calls the gateway, and implements etcd's Auth service on the users and
// roles of the store.
//
// The gateway decides nothing itself. It attaches a token to the context of each call, and the nodes
// authorize every request that is made with that context. For example, a Put with a password login
// takes these steps:
//
//  1. The client calls Authenticate, and gets a token that the nodes have issued (auth.go).
//  2. The client calls Put with that token. Logins.CallUnary exchanges it for a session token, or
//     finds that in its cache (caller.go, session.go).
//  3. The handler of Put sends its request with the session token, and the nodes permit or refuse it.
//
// A client with a certificate presents no token, so the gateway logs it in by the certificate's name
// (logins.go). A handler that would answer without a request that the nodes can refuse first calls
// Authority.NeedLogin or Authority.NeedRoot (permits.go).
package authn

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/client"
)

// Store is the gateway's connection to the nodes. Each request acts for the token in its context.
type Store interface {
	// Exchange sends a request. Its error is one of package api.
	Exchange(ctx context.Context, subject string, req, resp proto.Message) (client.Answerer, error)
	// Call sends a request, and returns the header for etcd's response. Its error is a gRPC error.
	Call(ctx context.Context, subject string, req, resp proto.Message) (*pb.ResponseHeader, error)
	// Header returns the header for the response to a request that Exchange has sent.
	Header(from client.Answerer) *pb.ResponseHeader
	// HeaderNow asks a node for the header of a response that needs no other request.
	HeaderNow(ctx context.Context) (*pb.ResponseHeader, error)
	// ExpectUsers records that authentication is enabled, so that new watches are authorized at once.
	ExpectUsers()
}

// Authority asks the nodes who a caller is, and what it may do.
type Authority struct {
	Store
	// OnHub is set behind a NATS hub. There the nodes ignore tokens, and every client acts as the
	// user of the hub's link.
	OnHub bool
}
