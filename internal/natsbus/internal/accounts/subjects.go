package accounts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
)

// These are the prefixes of the bus's own subjects.
const (
	SubjectAs      = "kvas."       // kvas.PRINCIPAL.SUBJECT is a request from that principal
	SubjectAt      = "kvat."       // kvat.SERVER.SUBJECT is a request for the process that runs that NATS server
	SubjectRelay   = "kvas.relay." // kvas.relay.SERVER.NAME is a message between relays: see natsbus.Relay
	TokenStamp     = "s."          // kvat.SERVER.s.STAMP.SUBJECT is a request with a stamp: see natsbus.StampAt
	SubjectUnknown = "kvunknown."  // kvunknown.SUBJECT is a request for no known operation
	SubjectInbox   = "_INBOX."     // the default prefix of reply subjects
	SubjectReply   = "_R_."        // NATS's prefix for replies that cross into a principal's account
)

// subjectDiscovery covers the discovery requests of NATS's service API.
const subjectDiscovery = "$SRV.>"

// Events are the subjects that watches subscribe to: those of events, of tail messages and of progress messages.
var Events = []string{api.SubjectWatch + ">", "kvtail.>", api.SubjectProgress}

// requestSubjects are those on which a principal may publish.
var requestSubjects = append([]string{"kv.>", subjectDiscovery}, KeyValueSubjects...)

// forPrincipals are the subjects on which principals' requests travel.
var forPrincipals = []string{SubjectAs + ">", SubjectAt + "*." + SubjectAs + ">", SubjectAt + "*." + TokenStamp + "*." + SubjectAs + ">", SubjectUnknown + SubjectAs + ">"}

// KeyValueSubjects are those of requests to the NATS KeyValue API.
var KeyValueSubjects = []string{"$JS.>", "$KV.>"}

// ReservedTokens are the first tokens of Kvorum's and NATS's own subjects. A reply subject must not start with one of them.
// Otherwise a client could use the reply to publish a message that it may not publish itself.
var ReservedTokens = []string{
	"kv", "kvwatch", "kvtail", "kvprogress", "kvas", "kvat", "kvunknown",
	"$SRV", "$SYS", "$JS", "$KV", "$O", "$OBJ", "$NRG", "$MQTT",
}

// As returns the prefix that the server adds to the subjects of a principal's requests. It is empty for an anonymous client.
func As(principal string) string {
	if principal == "" {
		return ""
	}
	return SubjectAs + principal + "."
}

// CheckReply returns a bad_request error if a reply subject starts with one of ReservedTokens.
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

// isEventToken reports whether a token is the first token of one of the subjects in Events.
func isEventToken(token string) bool {
	return slices.ContainsFunc(Events, func(s string) bool { return strings.TrimSuffix(s, ".>") == token })
}

// GetsEvents reports whether a subscription may match one of the subjects in Events.
func GetsEvents(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return first == ">" || first == "*" || isEventToken(first)
}

// Covered reports whether one of the filters in by matches every subject that subject matches.
func Covered(subject string, by []string) bool {
	return slices.ContainsFunc(by, func(s string) bool { return server.SubjectMatchesFilter(subject, s) })
}
