// Package accounts defines the accounts of the client bus: their names, the subjects that pass
// between them, and what their users may publish and subscribe to. It keeps no state.
//
// A principal is the identity of a client that has logged in. Each principal has its own NATS account, named after the principal.
// A request that the principal's clients send on kv.x arrives in the shared account, KV, on kvas.PRINCIPAL.kv.x. From the shared
// account, these clients receive only the replies to their requests, and watch events.
package accounts

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// These are the fixed accounts and users of the client bus. Clients without a principal are UserAnonymous. The other users are
// available only to connections from inside a process that runs a server of the bus.
const (
	KV   = "KV"
	Feed = "FEED"

	UserAnonymous = "anonymous"
	UserService   = "service"
	UserDelegate  = "delegate"
	UserInternal  = "internal"
	UserHandover  = "handover:" // followed by the name of any account
)

// PrincipalLeaf is the principal of all leaf nodes while authentication is disabled. Leaf nodes must not share the account of
// anonymous clients. In that account, a leaf node would receive the replies to all other clients, and would forward every reply
// between its own clients to this server.
const PrincipalLeaf = "leaf"

// AtLeaf returns the identity of a leaf node that logs in as a client.
func AtLeaf(client Client) Client {
	if client.Principal == "" {
		return Client{Principal: PrincipalLeaf, Since: client.Since, Allow: Events}
	}
	return client
}

// Client is a client's identity. The zero value is anonymous, as all clients are while authentication is
// disabled.
type Client struct {
	// Principal identifies the client. It is used as a subject token and as the name of an account.
	Principal string
	// Since changes when the client must log in again.
	Since uint64
	// Allow lists the event subjects that the client may subscribe to, and Deny the exceptions from them.
	Allow, Deny []string
	// InboxPrefixes are added to ClientConfig.InboxPrefixes for this client. Invalid ones are ignored.
	InboxPrefixes []string
	// Name is the user name, for the log.
	Name string
	// Administrator lets the client connect when only reserved connections are left.
	Administrator bool
	// Expiry, unless zero, is when the connection is closed. The client may then log in again.
	Expiry time.Time
	// Admitted may be set by Login. It is called with nil once the connection is admitted, or with the
	// reason for which it is refused although its credentials are right.
	Admitted func(error)
}

// A user's leaf nodes have a separate NATS account from the user's clients. That account imports only the events that the user
// may see, so the leaf link can be allowed to subscribe to any inbox. Imports cannot be removed, so each set of event subjects
// has its own account. The account is named PRINCIPAL@HASH, where HASH is derived from that set.
const leafAccountSeparator = "@"

// Of returns the name of a client's account and the events that it imports.
func Of(client Client, leaf bool) (name string, imports []string) {
	if !leaf || client.Principal == PrincipalLeaf {
		return client.Principal, Events
	}
	allow := slices.Compact(slices.Sorted(slices.Values(client.Allow)))
	// Overlapping imports would deliver an event twice. Only a wildcard covers another subject.
	wildcards := slices.DeleteFunc(slices.Clone(allow), server.IsValidLiteralSubject)
	for _, subject := range allow {
		if !slices.ContainsFunc(wildcards, func(w string) bool { return w != subject && server.SubjectMatchesFilter(subject, w) }) {
			imports = append(imports, subject)
		}
	}
	sum := sha256.Sum256([]byte(strings.Join(imports, " ")))
	return fmt.Sprintf("%s%s%x", client.Principal, leafAccountSeparator, sum[:16]), imports
}

// Principal returns the principal that a NATS account belongs to, and whether the account is for that principal's leaf nodes.
func Principal(account string) (principal string, leaf bool) {
	principal, _, leaf = strings.Cut(account, leafAccountSeparator)
	return principal, leaf || principal == PrincipalLeaf
}

// Anonymous reports whether a principal stands for clients or leaf nodes that connected while authentication was disabled.
func Anonymous(principal string) bool { return principal == "" || principal == PrincipalLeaf }

// User returns the principal of an account, or the empty string if its clients are anonymous.
func User(account string) string {
	principal, _ := Principal(account)
	if Anonymous(principal) {
		return ""
	}
	return principal
}

// ViaLeaf reports whether a principal's request came over a leaf link. It reads the header in which the NATS server names the
// account that a request was imported from. The server overwrites any value that the client has put in that header.
func ViaLeaf(principal string, h nats.Header) bool {
	if principal == "" || principal == PrincipalLeaf {
		return principal != ""
	}
	return slices.ContainsFunc(h[server.ClientInfoHdr], func(info string) bool {
		return strings.Contains(info, `"acc":"`+principal+leafAccountSeparator)
	})
}

// LeafAccount returns the account of the leaf link over which a principal's request came, or "" if it came from a client.
func LeafAccount(principal string, h nats.Header) string {
	switch {
	case principal == PrincipalLeaf:
		return principal
	case !ViaLeaf(principal, h):
		return ""
	}
	var info server.ClientInfo
	_ = json.Unmarshal([]byte(h.Get(server.ClientInfoHdr)), &info) // the server has written it
	return info.Account
}
