package natsbus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/logins"
	"github.com/kvorum/kvorum/libs/api"
)

// Sender splits the subject of a received request into the principal (the identity of the client that sent it) and the original
// subject.
func Sender(arrived string) (principal, subject string) {
	rest, known := strings.CutPrefix(arrived, accounts.SubjectAs)
	if !known {
		return "", arrived
	}
	principal, subject, _ = strings.Cut(rest, ".")
	return principal, subject
}

// SecretToken is api.SecretToken.
func SecretToken(principal, secret string) string { return api.SecretToken(principal, secret) }

// Client is a client's identity. The zero value is anonymous, as all clients are while authentication is
// disabled.
type Client = accounts.Client

// As returns the prefix that the server adds to the subjects of a principal's requests. It is empty for an anonymous client.
func As(principal string) string { return accounts.As(principal) }

// Anonymous reports whether a principal stands for clients or leaf nodes that connected while authentication was disabled.
func Anonymous(principal string) bool { return accounts.Anonymous(principal) }

// AccountPrincipal returns the principal that a NATS account belongs to, and whether the account is for that principal's leaf
// nodes.
func AccountPrincipal(account string) (principal string, leaf bool) {
	return accounts.Principal(account)
}

// ViaLeaf reports whether a principal's request came over a leaf link.
func ViaLeaf(principal string, h nats.Header) bool { return accounts.ViaLeaf(principal, h) }

type (
	// Credentials are what a client has presented or proved when it connects. Nothing else in its CONNECT affects its identity.
	Credentials = logins.Credentials
	// Refusal is a subscription or a message that a client's permissions did not allow.
	Refusal = logins.Refusal
)

// Revise closes the connections whose permissions are out of date. Call it after every change of users or roles.
//
// The function now is called once for each connected principal, and always for the anonymous one (""). It returns what Login
// would now return for that principal's clients, or false if the principal may not connect at all. Revise closes all connections
// of a principal in any of these cases:
//
//   - now returns false, or another principal.
//   - Client.Since has changed.
//   - The principal has lost the permission to subscribe to some subject.
//   - A subject in Client.Deny is no longer denied.
//
// If a principal has only gained other permissions, Revise closes only the clients that were refused a subscription that is now
// allowed, and the leaf links that would import different events. Closed clients reconnect and log in again by themselves.
//
// Logins wait while the function now runs, so that function must return at once, and must not call the bus. No login escapes the
// check: a completed login is in the list of connections, and for a login in progress, Login is called again.
//
// Revise also tells the bus whether authentication is enabled, which is the case if the anonymous principal may not connect. So
// call Revise once at startup as well. Once authentication is enabled, the server tells clients that they must log in; some
// clients do not send their credentials otherwise.
func (b *ClientBus) Revise(now func(principal string) (Client, bool)) {
	ended, required := b.logins.Revise(now)
	if required {
		b.requireLogin() // before the disconnects, so that reconnecting clients are told to log in
	}
	b.logins.Connections.DisconnectAll(ended)
}

// requireLogin has the server tell clients that they must log in.
func (b *ClientBus) requireLogin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.required || b.done {
		return
	}
	b.required = true
	opts, err := b.options(b.server.Password)
	if err == nil {
		b.server.Complete(opts)
		err = b.logins.Reload(opts)
	}
	if err != nil {
		b.server.Log.Error("client bus: cannot tell clients that authentication is required", "error", err)
	}
}

// ReleaseAccounts frees the NATS accounts of the principals that no longer exist and have no connections. It removes each
// account's imports, mappings, and subscriptions on all routes. nats-server cannot remove an account, so the empty account stays
// until the process ends. The function exists must not call the bus.
func (b *ClientBus) ReleaseAccounts(exists func(principal string) bool) {
	b.logins.ReleaseAccounts(exists)
}

// OnRefusal sets a function that is called for every refused subscription or message, and must not block. Call OnRefusal at most
// once. Leaf nodes enforce permissions on their own side, so their refusals are not reported.
func (b *ClientBus) OnRefusal(f func(Refusal)) { b.logins.OnRefusal(f) }
