package natsx

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The server puts labels that describe a connection into the format string of a log message. Clients choose some of those labels.
// So the patterns in this file that identify a connection are anchored, and a label cannot imitate them.

// RouteClosed reports whether a notice is about a closed route. remote is the name of the other
// server, or empty if the notice does not give it.
func RouteClosed(text string) (remote string, ok bool) {
	_, text, ok = strings.Cut(text, "Router connection closed")
	if ok {
		_, remote, _ = strings.Cut(text, "Remote: ")
		remote, _, _ = strings.Cut(remote, ", Host: ")
	}
	return remote, ok
}

// OwnSlowConsumer reports whether a notice says that a connection inside this process does not keep up.
func OwnSlowConsumer(text string) bool {
	return strings.HasPrefix(text, "pipe - ") && strings.Contains(text, "Slow Consumer Detected")
}

var leafConnected = regexp.MustCompile(`^\S+ - lid(?:_ws)?:(\d+) - JetStream using domains: local %q, remote %q$`)

// LeafConnected reports whether a format string is that of the notice that the server logs after a leaf node's CONNECT, and
// returns the id of the connection. A server without a system account always logs that notice.
func LeafConnected(format string) (id uint64, ok bool) {
	m := leafConnected.FindStringSubmatch(format)
	if m == nil {
		return 0, false
	}
	id, err := strconv.ParseUint(m[1], 10, 64)
	return id, err == nil
}

// Violation is a subscription or a message that a client's permissions did not allow.
type Violation struct {
	Connection       uint64
	Address, Subject string
	Publish          bool
}

const quoted = `"(?:[^"\\]|\\.)*"`

var violation = regexp.MustCompile(`^(\S+) - [cw]id:(\d+)(?: - ` + quoted + `)* - ` +
	`(?:Subscription Violation - Subject (` + quoted + `)|Publish Violation - Subject %q$)`)

// ParseViolation takes the arguments of a call of server.Logger.Errorf, and returns the permissions violation that they describe,
// if any.
func ParseViolation(format string, args []any) (v Violation, ok bool) {
	if !strings.Contains(format, " Violation - ") { // much faster than the pattern
		return v, false
	}
	m := violation.FindStringSubmatch(format)
	if m == nil {
		return v, false
	}
	v.Address, v.Publish = m[1], len(args) > 0
	v.Connection, _ = strconv.ParseUint(m[2], 10, 64) // cannot fail: the server formatted the number
	if v.Publish {
		subject, _ := args[0].([]byte)
		v.Subject = string(subject)
	} else {
		v.Subject, _ = strconv.Unquote(m[3]) // cannot fail: the server quoted the subject
	}
	return v, true
}

// UnknownAccount reports whether the format of an error is about another server's subscription in an account that this server
// lacks. The server logs that error for every subscription of a user who has not logged in at this node.
func UnknownAccount(format string) bool {
	return strings.HasSuffix(format, "Unknown account %q for remote subject %q")
}

// OtherClusterName reports whether an error is about a route that has logged in, but has another NATS cluster name.
func OtherClusterName(text string) bool {
	return strings.Contains(text, " - Rejecting connection, cluster name ")
}

var handshake = regexp.MustCompile(`(?s)^(?:(\S+) - [a-z]+:[0-9]+ - TLS (?:(leafnode|route) )?handshake error: |(websocket): TLS handshake error from (\S+): )(.*)`)

// FailedHandshake reports whether a message is about a failed TLS handshake. listener is
// "leafnode", "route", "websocket", or empty for clients.
func FailedHandshake(text string) (listener, address, reason string, ok bool) {
	m := handshake.FindStringSubmatch(text)
	if m == nil {
		return "", "", "", false
	}
	return m[2] + m[3], m[1] + m[4], strings.TrimSpace(m[5]), true
}

var protocolExcerpt = regexp.MustCompile(`(?s)(: proto='| \(snip: ).*`)

// WithoutInput removes the raw client input that the server appends to a parser error. An excerpt
// of a malformed or oversized CONNECT can contain a password or a token.
func WithoutInput(text string) string { return protocolExcerpt.ReplaceAllString(text, "") }

var connection = regexp.MustCompile(`^(\S+):[0-9]+ - [a-z]+:[0-9]+ - |:[0-9]+->|attempt [0-9]+`)

// WithoutConnection removes from a log message what differs between two connections to one machine: the id, the ports and the
// number of the attempt.
func WithoutConnection(text string) string { return connection.ReplaceAllString(text, "$1 ") }

var expected = []string{
	"Plaintext passwords detected",                 // the passwords are random, and never leave the process
	"Maximum payloads over",                        // a Raft message may be large
	"Error trying to connect to route (attempt 1)", // the other server may be starting
	"Unknown account",                              // a principal has an account only on the servers where it has logged in
	"Websocket not configured with TLS",            // the client port has no TLS either
	"use of closed network connection",             // this process has closed a route, and has said why
	"Producer was stalled",                         // see ThrottleProducers
	// The certificates of routes are verified by the VerifyConnection of their tls.Config instead.
	"TLS certificate chain and hostname of solicited routes will not be verified",
}

// Expected reports whether a warning only describes how natsbus configures the server.
func Expected(text string) bool {
	return slices.ContainsFunc(expected, func(part string) bool { return strings.Contains(text, part) })
}

var meanings = map[string]string{
	"Slow Consumer Detected":              "this process does not keep up with its own NATS server, and may lose requests: check its CPU and memory",
	`authentication error - User "route"`: "a server with a different cluster secret tried to join: --secret-file must have the same contents everywhere",
	"Leafnode Error 'Maximum Payload":     "a NATS server closed its leaf link because a message was too large: set --leaf-max-payload-bytes to that server's max_payload",
	"Authorization Violation":             "the other server has a different cluster secret: --secret-file must have the same contents everywhere",
	"maximum subscriptions exceeded":      "further subscriptions of this connection or leaf link get no events, and its watches deliver seconds late: raise --max-subscriptions",
	"Rejecting connection, cluster name":  "a server of another cluster tried to join: --cluster-token and the names in --peers must be the same everywhere",
}

// Meaning returns what a warning says about the cluster's setup, or "".
func Meaning(text string) string {
	for part, meaning := range meanings {
		if strings.Contains(text, part) {
			return meaning
		}
	}
	return ""
}
