package subscribers

import (
	"log/slog"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestTable(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	first := loadLeafTable(dir, "uid", log)
	r, _ := first.connected("hub", leafScope{}, api.End(5), false)
	r.Position = api.End(9)
	first.confirmed("hub", r)
	first.save()
	if r, known := loadLeafTable(dir, "restored", log).connected("hub", leafScope{}, api.End(20), true); known || r.Position.Revision != 0 {
		t.Error("a position of another cluster counts")
	}
	second := loadLeafTable(dir, "uid", log)
	if r, known := second.connected("hub", leafScope{}, api.End(20), false); !known || r.Position != api.End(9) {
		t.Errorf("after a restart: %v, %t", r, known)
	}
	if r, known := second.connected("hub.alice", leafScope{}, api.End(20), false); !known || r.Position != api.End(9) {
		t.Errorf("with another principal: %v, %t", r, known)
	}
	// A node that is behind sends older events again, so a late confirmation of the last connection must not count.
	second.connected("hub", leafScope{}, api.End(7), false)
	must.OK(t, second.merge(first.encode(first.all, "")))
	if r, _ := second.connected("hub", leafScope{}, api.End(20), false); r.Position != api.End(7) {
		t.Errorf("after a connection to a node that is behind: %v", r)
	}
}

// A link can leave a starting node before that has the records of the others.
func TestProvisionalRecord(t *testing.T) {
	empty := func() *leafTable { return loadLeafTable(t.TempDir(), "uid", slog.New(slog.DiscardHandler)) }
	starting, other := empty(), empty()
	other.connected("old", leafScope{}, api.End(3), false)
	other.connected("renamed.alice", leafScope{}, api.End(4), false)
	for _, link := range []string{"new", "moved", "old", "renamed.bob", "new"} {
		if !starting.recordIfUnknown(link, api.End(9), false) {
			t.Fatalf("%s does not wait for the other nodes", link)
		}
	}
	must.OK(t, other.merge(starting.encode(starting.all, "")))
	if r, known := other.connected("moved", leafScope{}, api.End(20), false); !known || r.Position != api.End(9) {
		t.Errorf("at the next node: %v, %t", r, known)
	}
	must.OK(t, starting.merge(other.encode(other.all, "other")))
	if starting.recordIfUnknown("old", api.End(9), false) {
		t.Error("a known link waits")
	}
	for link, want := range map[string]int64{"new": 9, "old": 3, "renamed.bob": 4} {
		if r, known := starting.connected(link, leafScope{}, api.End(9), false); known != (link != "new") || r.Position != api.End(want) {
			t.Errorf("%s: %v, %t", link, r, known)
		}
	}
}
