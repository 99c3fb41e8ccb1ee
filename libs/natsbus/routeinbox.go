package natsbus

import "strings"

// MaxInboxBytes bounds a subject that ValidInbox accepts.
const MaxInboxBytes = 512

// ValidInbox reports whether a local route may send to a reply or delivery subject that a
// client in an account chose. A route has no permissions, so a client could otherwise have it publish
// requests in another's name, or events.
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
	// Replies to principals pass through the anonymous clients' account on _R_. _GR_ marks a request that
	// has crossed a gateway of a supercluster. A hub does not offer its link there, so none is meant for it.
	return CheckReply(subject) == nil && first != "_GR_" && (first != "_R_" || account != "")
}
