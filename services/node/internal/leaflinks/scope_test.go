package leaflinks

import (
	"encoding/json"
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

// asRelease080 returns the records of a table as a node of release 0.8.0 reads them, and then shares or saves them. That node
// may change them in between.
func asRelease080(t *testing.T, from *table, change func(r *record)) []byte {
	type oldRecord struct {
		Connected int64        `json:"connected"`
		Position  api.Position `json:"position"`
	}
	var old struct {
		ClusterUID string               `json:"cluster_uid"`
		Links      map[string]oldRecord `json:"links"`
	}
	must.OK(t, json.Unmarshal(from.encode(from.all, ""), &old))
	for link, o := range old.Links {
		r := record{Connected: o.Connected, Position: o.Position}
		change(&r)
		old.Links[link] = oldRecord{r.Connected, r.Position}
	}
	return must.Get(json.Marshal(old))
}

func TestScopeOutlastsAVisitToRelease080(t *testing.T) {
	narrow, wide := scopeOf(linkWith("web")), scopeOf(linkWith("db web"))
	node := loadTable(t.TempDir(), "uid", slog.New(slog.DiscardHandler))
	node.connected("hub.alice", narrow, api.End(5), false)
	must.OK(t, node.merge(asRelease080(t, node, func(r *record) { r.Connected, r.Position = r.Connected+1, api.End(9) })))
	r, _ := node.connected("hub.alice", wide, api.End(20), false)
	must.Equal(t, r, record{Connected: r.Connected, Position: api.End(9), Scope: narrow, Since: api.End(5)})

	// That node is behind, and sends older events again.
	must.OK(t, node.merge(asRelease080(t, node, func(r *record) { r.Connected, r.Position = r.Connected+1, api.End(3) })))
	r, _ = node.connected("hub.alice", wide, api.End(20), false)
	must.Equal(t, r, record{Connected: r.Connected, Position: api.End(3), Scope: narrow, Since: api.End(3)})
}

// The scope is lost, so the link continues at its position with its present scope. A later grant sends all of the new keys.
func TestUpgradeAfterARollback(t *testing.T) {
	empty := func() *table { return loadTable(t.TempDir(), "uid", slog.New(slog.DiscardHandler)) }
	before, after := empty(), empty()
	before.connected("hub.alice", scopeOf(linkWith("db web")), api.End(5), false)
	must.OK(t, after.merge(asRelease080(t, before, func(*record) {})))
	present := scopeOf(linkWith("web"))
	r, _ := after.connected("hub.alice", present, api.End(20), false)
	must.Equal(t, r, record{Connected: r.Connected, Position: api.End(5), Scope: present})
}
