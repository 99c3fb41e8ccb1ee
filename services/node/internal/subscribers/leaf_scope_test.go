package subscribers

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// linkWith returns a link that may read some subjects. A subject that begins with "!" is denied.
func linkWith(subjects string) (link natsbus.LeafLink) {
	for subject := range strings.FieldsSeq(subjects) {
		if denied, ok := strings.CutPrefix(subject, "!"); ok {
			link.Deny = append(link.Deny, api.SubjectWatch+denied)
		} else {
			link.Allow = append(link.Allow, api.SubjectWatch+subject, "kvtail.key."+subject)
		}
	}
	link.Account = fmt.Sprint(link.Allow)
	return link
}

func TestOnlyAGrantWidensAScope(t *testing.T) {
	var many string
	for i := range 500 {
		many += fmt.Sprintf("app%d.> ", i)
	}
	for name, c := range map[string]struct {
		before, after string
		want          bool
	}{
		"a reconnect":                      {"db.> web", "db.> web", false},
		"a revocation":                     {"db.> web", "web", false},
		"a narrower prefix":                {">", "db db.>", false},
		"a first grant":                    {"", "db", true},
		"a prefix after its key":           {"db", "db db.>", true},
		"a key after its prefix":           {"db.>", "db db.>", true},
		"a similar name":                   {"db db.>", "db2.>", true},
		"a reconnect with an exception":    {"> !~.>", "> !~.>", false},
		"a new exception":                  {">", "> !~.>", false},
		"the end of an exception":          {"> !~.>", ">", true},
		"a key that was an exception":      {"> !~.>", "~.a", true},
		"a reconnect with a cut-off list":  {many, many, false},
		"a grant beyond a cut-off list":    {many, many + "db", true},
		"a revocation of the cut-off part": {many, "app1.>", false},
	} {
		t.Run(name, func(t *testing.T) {
			must.Equal(t, scopeOf(linkWith(c.before)).widenedBy(linkWith(c.after)), c.want)
		})
	}
}

// The link continues at its position with its present scope. A later grant sends all of the new keys.
func TestSavedRecordWithoutAScope(t *testing.T) {
	node := loadLeafTable(t.TempDir(), "uid", slog.New(slog.DiscardHandler))
	must.OK(t, node.merge(node.encode(map[string]leafRecord{"hub.alice": {Connected: 2, Position: api.End(5)}}, "")))
	present := scopeOf(linkWith("web"))
	r, _ := node.connected("hub.alice", present, api.End(20), false)
	must.Equal(t, r, leafRecord{Connected: r.Connected, Position: api.End(5), Scope: present})
}
