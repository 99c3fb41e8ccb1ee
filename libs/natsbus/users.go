package natsbus

import (
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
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

// Client is a client's identity. The zero value is anonymous, as all clients are while authentication is
// disabled.
type Client struct {
	// Principal is a token of subjects, and the name of an account.
	Principal string
	// Since changes when the client must log in again.
	Since uint64
	// Allow and Deny are the subjects of events that it may subscribe to, and of those the
	// ones that it may not.
	Allow, Deny []string
	// InboxPrefixes are added to ClientConfig.InboxPrefixes for this client. Invalid ones are ignored.
	InboxPrefixes []string
	// Name is the user's, for the log.
	Name string
	// Administrator lets the client use connections that are reserved.
	Administrator bool
	// Expiry, unless zero, is when the connection is closed. The client may then log in again.
	Expiry time.Time
	// Admitted may be set by Login. It is called with nil once the connection is admitted, or with the
	// reason for which it is refused although its credentials are right.
	Admitted func(error)
}

// subjectAs is followed by a principal and the subject of its request.
const subjectAs = "kvas."

// As is what stands before the subject of a principal's request, where it arrives; empty
// for an anonymous one.
func As(principal string) string {
	if principal == "" {
		return ""
	}
	return subjectAs + principal + "."
}

// Sender splits the subject of a received request into its principal and the original subject.
func Sender(arrived string) (principal, subject string) {
	rest, known := strings.CutPrefix(arrived, subjectAs)
	if !known {
		return "", arrived
	}
	principal, subject, _ = strings.Cut(rest, ".")
	return principal, subject
}

// SecretToken is api.SecretToken.
func SecretToken(principal, secret string) string { return api.SecretToken(principal, secret) }
