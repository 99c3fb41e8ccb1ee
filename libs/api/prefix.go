package api

import (
	"regexp"
	"slices"
	"strings"
)

// MaxSubjectPrefixBytes bounds the subject prefix under which a NATS hub exposes a store to its clients.
const MaxSubjectPrefixBytes = 64

var subjectPrefix = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*\.?$`)

// reservedTokens are the first tokens of the protocol's own subjects. If a prefix began with one of them, a request for the
// prefixed store could also be a valid request for a store without a prefix.
var reservedTokens = []string{"kv", "kvat", "kvwatch", "kvtail", "kvprogress", "_INBOX", "_R_"}

// CheckSubjectPrefix rejects a prefix under which no store can be offered. A prefix is one or
// more subject tokens; a final dot is optional. The empty prefix is valid.
func CheckSubjectPrefix(prefix string) error {
	first, _, _ := strings.Cut(prefix, ".")
	switch {
	case prefix == "":
		return nil
	case len(prefix) > MaxSubjectPrefixBytes:
		return Errorf(KindBadRequest, "the subject prefix has %d bytes; the limit is %d", len(prefix), MaxSubjectPrefixBytes)
	case !subjectPrefix.MatchString(prefix):
		return Errorf(KindBadRequest, "invalid subject prefix %q: use letters, digits, - and _, with dots between tokens", prefix)
	case slices.Contains(reservedTokens, first):
		return Errorf(KindBadRequest, "invalid subject prefix %q: %s is reserved for the protocol", prefix, first)
	}
	return nil
}
