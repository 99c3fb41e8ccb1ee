package watch

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/protocol/identity"
)

// Each survey has a letter for the cluster at each of three addresses that answers. The fan-out serves a.
func TestChoiceOfCluster(t *testing.T) {
	for name, c := range map[string]struct {
		surveys string
		routed  bool
		want    string
	}{
		"a copy on a replaced machine":    {"aab aab aab", true, ""},
		"a copy on all replaced machines": {"aaa bbb bbb bbb", true, ""},
		"a short outage beside a copy":    {"aab b b aab b", false, ""},
		"a restore":                       {"aaa b b b", false, "b"},
		"it has met the copy first":       {"abb", true, "b"},
		"a tie":                           {"ab ab ab", true, ""},
		"a restore beside a copy":         {"aac cbb cbb cbb", false, "b"},
	} {
		node := func(uid rune) identity.Identity {
			return identity.Identity{Kind: identity.Node, UID: string(uid), Version: 8}
		}
		a, got := &affiliation{}, ""
		a.Met(node('a'))
		a.Met(node('b'))
		for survey := range strings.FieldsSeq(c.surveys) {
			var found []identity.Identity
			for _, uid := range survey {
				found = append(found, node(uid))
			}
			if other := a.choose(found, 3, c.routed); other != nil {
				got += other.UID
			}
		}
		if got != c.want {
			t.Errorf("%s: it changes to %q, want %q", name, got, c.want)
		}
	}
}
