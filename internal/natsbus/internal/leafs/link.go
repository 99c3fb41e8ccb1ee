// Package leafs handles the links of leaf nodes to a server of the client bus: it checks their
// handshakes, tells what they subscribe to, and knows the largest message that they carry.
package leafs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/protocol/unicode15"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/subject"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Link is one connection of a leaf node.
type Link struct {
	ID uint64
	// Server is the leaf node's server name. Identity identifies the link in the same way at every node: a hash of the server
	// name and the remote account, a dot, and the principal.
	Server, Identity string
	// Account is the link's account on this server, which it shares with the links that may see the same events.
	Account string
	// Allow and Deny are the subjects of the events that the link may see, and the exceptions among them.
	Allow, Deny []string

	srv      *server.Server
	interest natsx.Interest // the subscriptions in the shared account, accounts.KV
	conn     server.ClientAuthentication
}

// OnLink sets the function login, which is called whenever a leaf node has logged in; the handshake waits for login to return.
// login returns a second function, connected, which is called with the link if the handshake succeeds. connected must not block.
// Both calls happen before the link's first subscription.
func (g *Guard) OnLink(interest natsx.Interest, login func() (connected func(Link))) {
	g.onLogin.Store(new(func(conn server.ClientAuthentication, client accounts.Client) func() {
		connected := login()
		return func() {
			name, account := natsx.LeafNames(conn)
			principal, _ := accounts.Principal(account)
			identity := identityOf(name, natsx.LeafAccount(conn), principal)
			connected(Link{conn.GetID(), name, identity, account, client.Allow, client.Deny, g.srv, interest, conn})
		}
	}))
}

// identityOf returns Link.Identity. It must not change, because nodes save it and exchange it with other releases.
func identityOf(name, remoteAccount, principal string) string {
	sum := sha256.Sum256([]byte(unicode15.Escape(fmt.Sprintf("%q %q", name, remoteAccount))))
	return hex.EncodeToString(sum[:16]) + "." + principal
}

// Closed reports whether the link has ended.
func (l Link) Closed() bool { return l.srv.GetLeafNode(l.ID) == nil }

// Subscribed reports whether the link subscribes to the subject of an event that its account imports.
func (l Link) Subscribed(subject string) bool { return l.interest.Of(l.conn, subject) }

// Keys returns the keys whose events the link subscribes to without a wildcard. It leaves out the keys whose events the link's
// account does not import.
func (l Link) Keys() (keys [][]byte) {
	for s := range natsx.Subjects(l.conn) {
		if tokens, ok := strings.CutPrefix(string(s), api.SubjectWatch); ok && server.IsValidLiteralSubject(tokens) && l.Subscribed(string(s)) {
			if key, err := subject.Decode(tokens); err == nil {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// Flush waits until the leaf node has read all that the server has queued for it, and reports false if ctx ends first.
func (l Link) Flush(ctx context.Context) bool {
	const pause = 10 * time.Millisecond
	return wait.Poll(ctx, pause, func() bool { return natsx.Ping(l.conn) }) && wait.Poll(ctx, pause, func() bool { return natsx.Answered(l.conn) })
}

// ByPrincipal returns the connection ids of all leaf nodes.
func ByPrincipal(srv *server.Server) map[string][]uint64 {
	all, err := srv.Leafz(nil)
	if err != nil {
		return nil // Leafz fails only for invalid options
	}
	ids := map[string][]uint64{}
	for _, leaf := range all.Leafs {
		principal, _ := accounts.Principal(leaf.Account)
		ids[principal] = append(ids[principal], leaf.ID)
	}
	return ids
}
