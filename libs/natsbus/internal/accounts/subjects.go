package accounts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
)

// The beginnings of subjects.
const (
	SubjectAs      = "kvas."      // is followed by a principal and the subject of its request
	SubjectAt      = "kvat."      // is followed by a server's token and the subject of a request that its own process answers
	TokenStamp     = "s."         // precedes a stamp, after that token
	SubjectUnknown = "kvunknown." // is followed by the subject of a request for no known operation
	SubjectInbox   = "_INBOX."    // is where answers go
	SubjectReply   = "_R_."       // is where those to principals go on their way
)

// subjectDiscovery is where services are asked what they are.
const subjectDiscovery = "$SRV.>"

// Events are what the fan-out publishes.
var Events = []string{api.SubjectWatch + ">", "kvtail.>", api.SubjectProgress}

// requestSubjects are those on which a principal may publish.
var requestSubjects = append([]string{"kv.>", subjectDiscovery}, KeyValueSubjects...)

// forPrincipals are the subjects on which principals' requests travel.
var forPrincipals = []string{SubjectAs + ">", SubjectAt + "*." + SubjectAs + ">", SubjectAt + "*." + TokenStamp + "*." + SubjectAs + ">", SubjectUnknown + SubjectAs + ">"}

// KeyValueSubjects are those of requests to the NATS KeyValue API.
var KeyValueSubjects = []string{"$JS.>", "$KV.>"}

// ReservedTokens are the first tokens of Kvorum's and NATS's own subjects. Clients choose where
// replies go, so a reply there would be a message that they may not publish themselves.
var ReservedTokens = []string{
	"kv", "kvwatch", "kvtail", "kvprogress", "kvas", "kvat", "kvunknown",
	"$SRV", "$SYS", "$JS", "$KV", "$O", "$OBJ", "$NRG", "$MQTT",
}

// As is what stands before the subject of a principal's request, where it arrives; empty
// for an anonymous one.
func As(principal string) string {
	if principal == "" {
		return ""
	}
	return SubjectAs + principal + "."
}

// CheckReply returns a bad_request error if nothing may be sent to a subject that a client chose.
func CheckReply(subject string) error {
	if first, _, _ := strings.Cut(subject, "."); slices.Contains(ReservedTokens, first) {
		return api.Errorf(api.KindBadRequest, "subjects that start with %q are reserved, and cannot be inboxes", first)
	}
	return nil
}

// CheckInboxPrefix validates a prefix of inboxes.
func CheckInboxPrefix(prefix string) error {
	if !server.IsValidLiteralSubject(prefix) || strings.ContainsAny(prefix, " \t\r\n") {
		return fmt.Errorf("%q is not an inbox prefix: want a subject without wildcards, such as _INBOX_billing", prefix)
	}
	if first, _, _ := strings.Cut(prefix, "."); CheckReply(prefix) != nil {
		return fmt.Errorf("%q is not an inbox prefix: subjects that start with %q are reserved", prefix, first)
	}
	return nil
}

// isEventToken reports whether a token is the first of the subjects of events.
func isEventToken(token string) bool {
	return slices.ContainsFunc(Events, func(s string) bool { return strings.TrimSuffix(s, ".>") == token })
}

// GetsEvents reports whether a subscription may match events, tails or progress.
func GetsEvents(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return first == ">" || first == "*" || isEventToken(first)
}

// Covered reports whether one of the subjects contains all of another.
func Covered(subject string, by []string) bool {
	return slices.ContainsFunc(by, func(s string) bool { return server.SubjectMatchesFilter(subject, s) })
}
