package natsbus

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// Credentials are what a client has proved when it connects. Nothing else that it says of
// itself counts.
type Credentials struct {
	User, Password string
	Token          string // of a login
	Nkey           string // the public key; the client has the private one
	Certificate    string // the common name of its certificate, if that is a user's
	Address        string // where it connects from
	// Proven is the principal that the client has proved with the cluster's secret: see SecretToken. It remains to
	// find out whether authentication is enabled, and what that principal may subscribe to.
	Proven string
}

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
