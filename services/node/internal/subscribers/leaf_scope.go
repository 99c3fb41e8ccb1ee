package subscribers

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
)

// scopeBytesMax bounds scope.Allow, so that a full table fits into one message. The subjects beyond it count as unreadable, which
// only causes repeats after a change of the user's permissions.
const scopeBytesMax = 1536

// leafScope says which events a link may read. The zero value means that this is unknown, as in a provisional record or an old file.
type leafScope struct {
	// Account identifies the allowed subjects, even if Allow lacks some.
	Account string `json:"account"`
	// Allow and Deny are lists of patterns that are separated by spaces.
	Allow string `json:"allow"`
	Deny  string `json:"deny,omitempty"`
}

func scopeOf(link natsbus.LeafLink) leafScope {
	allow := strings.Join(patterns(link.Allow), " ")
	if len(allow) > scopeBytesMax {
		allow = allow[:strings.LastIndex(allow[:scopeBytesMax], " ")+1]
	}
	return leafScope{link.Account, allow, strings.Join(patterns(link.Deny), " ")}
}

// patterns returns the subjects of events in a short form: ".db" for kvwatch.db, and ".db." for kvwatch.db.>.
func patterns(subjects []string) (all []string) {
	for _, subject := range subjects {
		if tokens, ok := strings.CutPrefix(subject, api.SubjectWatch); ok {
			all = append(all, "."+strings.TrimSuffix(tokens, ">"))
		}
	}
	return all
}

// includes reports whether the scope has all events of a pattern.
func (s leafScope) includes(pattern string) bool {
	allows := func(allowed string) bool { return covers(allowed, pattern) }
	overlaps := func(denied string) bool { return covers(denied, pattern) || covers(pattern, denied) }
	return slices.ContainsFunc(strings.Fields(s.Allow), allows) && !slices.ContainsFunc(strings.Fields(s.Deny), overlaps)
}

func covers(outer, inner string) bool {
	return outer == inner || (strings.HasSuffix(outer, ".") && strings.HasPrefix(inner, outer))
}

// widenedBy reports whether a link may read events that the scope lacks.
func (s leafScope) widenedBy(link natsbus.LeafLink) bool {
	return s != scopeOf(link) && slices.ContainsFunc(patterns(link.Allow), func(pattern string) bool { return !s.includes(pattern) })
}
