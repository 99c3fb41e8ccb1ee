package natsbus

import "strings"

// MaxInboxBytes bounds a subject that ValidInbox accepts.
const MaxInboxBytes = 512

// ValidInbox reports whether a LocalRoute may send to a reply or delivery subject that a client in the given account has chosen.
// No NATS permissions apply to a route. So without this check, a client could make the route publish watch events, or requests in
// another user's name.
func ValidInbox(account, subject string) bool {
	if len(subject) > MaxInboxBytes {
		return false
	}
	for i := range len(subject) {
		if c := subject[i]; c <= ' ' || c == 0x7f || c == '*' || c == '>' {
			return false
		}
	}
	first, _, _ := strings.Cut(subject, ".")
	if first == "" || first[0] == '$' || strings.HasSuffix(subject, ".") || strings.Contains(subject, "..") {
		return false
	}
	// Replies to logged-in clients pass through the anonymous clients' account on the prefix _R_, so anonymous clients may not
	// use that prefix. The prefix _GR_ marks a request that has crossed a NATS gateway of a supercluster. Such a request is never
	// meant for Kvorum, because a NATS hub does not offer its leaf link to other clusters.
	return CheckReply(subject) == nil && first != "_GR_" && (first != "_R_" || account != "")
}
