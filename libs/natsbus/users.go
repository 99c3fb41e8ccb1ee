package natsbus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/logins"
)

// Sender splits the subject of a received request into its principal and the original subject.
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

// As is what stands before the subject of a principal's request, where it arrives; empty
// for an anonymous one.
func As(principal string) string { return accounts.As(principal) }

// Anonymous reports whether a principal stands for clients or leaf nodes that connected
// while users were disabled.
func Anonymous(principal string) bool { return accounts.Anonymous(principal) }

// AccountPrincipal returns the principal of an account, and whether the account is one of leaf nodes.
func AccountPrincipal(account string) (principal string, leaf bool) {
	return accounts.Principal(account)
}

// ViaLeaf reports whether a principal's request came over a leaf link.
func ViaLeaf(principal string, h nats.Header) bool { return accounts.ViaLeaf(principal, h) }

type (
	// Credentials are what a client has proved when it connects. Nothing else that it says of itself counts.
	Credentials = logins.Credentials
	// Refusal is a subscription or a message that a client's permissions did not allow.
	Refusal = logins.Refusal
)

// Revise ends the connections of clients that may no longer do what they were allowed when
// they logged in. It is to be called after every change of users. now is asked once for
// each principal that is connected, the anonymous one ("") included, and says what Login
// would give its clients from now on, or false if it may not connect at all. The connections
// of a principal end if that is false, if Since is another one, or if there is a subject
// that it could subscribe to and no longer can. After a grant, only those end that have
// had a subscription refused which is now allowed, and the leaf links that would get further events.
// They come back by themselves and log in again.
//
// Logins wait while now runs, so it must return at once, and it must not call the bus. No
// login slips through: one that was complete before is in the list of connections, and for
// one that was under way, Login is asked again.
//
// The bus also learns here whether users count: they do if the anonymous principal may not
// connect. So it is to be called once at the start as well. From then on clients are told to
// log in, without which some do not send their credentials.
func (b *ClientBus) Revise(now func(principal string) (Client, bool)) {
	ended, required := b.logins.Revise(now)
	if required {
		b.requireLogin() // first, for clients that reconnect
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

// ReleaseAccounts frees the accounts of the principals that no longer exist and have no connections:
// their imports, mappings, and subscriptions on all routes. nats-server cannot remove an account, so
// an empty one stays until the process ends. exists must not call the bus.
func (b *ClientBus) ReleaseAccounts(exists func(principal string) bool) {
	b.logins.ReleaseAccounts(exists)
}

// OnRefusal has the server report every refusal to f, which must not block. Call it at most
// once. Leaf nodes enforce permissions on their own side and report nothing.
func (b *ClientBus) OnRefusal(f func(Refusal)) { b.logins.OnRefusal(f) }
