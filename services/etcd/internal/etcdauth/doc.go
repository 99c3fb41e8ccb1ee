// Package etcdauth finds out who calls the gateway, and implements etcd's Auth service on the users and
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
// A client with a certificate presents no token, so the gateway logs it in by the certificate's name (logins.go). Some handlers
// answer without sending the nodes a request that they could refuse. Such a handler first checks the caller with the store's
// NeedLogin or NeedRoot.
//
// A gRPC stream presents its token once, and may last for months. That is why the gateway uses session tokens, which can be
// revoked, but expire only with a workload token.
package etcdauth
