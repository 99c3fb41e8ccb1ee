package admincmd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// TestRender compares rendered reports with testdata/top; -rewrite regenerates it.
func TestRender(t *testing.T) {
	node := func(i int, change func(*kvpb.StatusResponse)) client.NodeStatus {
		name := []string{"node-1", "node-2", "node-3"}[i]
		s := &kvpb.StatusResponse{Node: name, Leader: "node-2", Term: 4, CommitIndex: 20_000, AppliedIndex: 19_990, Revision: 12_345,
			Ready: true, State: api.StateWhole, StateBytes: 3 << 20, LogBytes: 5 << 20, FreeBytes: 7 << 30, Version: "0.4.0", LocksWaiting: 3, SlowClients: uint64(i)}
		if change != nil {
			change(s)
		}
		return client.NodeStatus{Member: &client.Member{Name: name}, Status: s}
	}
	silent := client.NodeStatus{Member: &client.Member{Name: "node-3"}, Err: errors.New("timeout")}
	reports := map[string]*topReport{
		"well": newTopReport([]client.NodeStatus{node(0, nil), node(1, nil), node(2, nil)}),
		"ill": newTopReport([]client.NodeStatus{node(0, func(s *kvpb.StatusResponse) {
			s.AppliedIndex = 7
			s.Members = []*kvpb.Member{{Name: "node-3", Trouble: "nothing listens at 10.0.0.3:7222: check that it runs there"}}
		}), node(1, nil), silent}),
		"dead": newTopReport([]client.NodeStatus{node(0, func(s *kvpb.StatusResponse) {
			s.Ready, s.Leader, s.Alarms = false, "", []string{"no_leader"}
		}), node(1, func(s *kvpb.StatusResponse) { s.State, s.StateReason = api.StateDamaged, "a checksum" }), silent}),
	}
	for _, p := range reports {
		p.Time = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		rate, all := 1234.5, 617.25
		p.Members[0].Requests = &all
		for name := range strings.FieldsSeq("put get txn range status lease-keepalive lease-grant lock") {
			rate /= 3
			p.Operations = append(p.Operations, operationStats{Name: name, Requests: rate, Errors: rate / 100, Mean: .00123})
		}
		p.Operations[7].Mean = 0
		p.Changes = []changeRate{{"/registry/leases/", 300, .6}, {"/a \x1b[31m\n", 150, .3}, {"/語/" + strings.Repeat("long", 30), 25, .05}, {"", 25, .05}}
	}
	reports["denied"] = &topReport{Members: reports["well"].Members, NoChanges: "requires read access to all keys"}
	reports["nothing"] = (&topMeter{last: &topReport{}}).stale(errors.New("unavailable: no servers"))
	datadriven.RunTest(t, "testdata/top", func(t *testing.T, d *datadriven.TestData) string {
		var name string
		var width, height int
		d.ScanArgs(t, "of", &name)
		d.ScanArgs(t, "width", &width)
		d.ScanArgs(t, "height", &height)
		var b strings.Builder
		lines := reports[name].Lines(width, height)
		for _, l := range lines {
			if width > 0 && term.TextWidth(l.Text) > width || height > 0 && len(lines) > height {
				t.Errorf("%s: %d columns of %d, %d lines of %d", d.Pos, term.TextWidth(l.Text), width, len(lines), height)
			}
			b.WriteString(map[string]string{"": " ", term.Bold: "*", term.Reverse: "!"}[l.Style] + strings.TrimRight(l.Text, " ") + "\n")
		}
		return b.String()
	})
}
