package diagnosis

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func withStandby() (cluster, *kvpb.StatusResponse) {
	x, m := newCluster(), &client.Member{Name: "far", Learner: true, Standby: true}
	far := &kvpb.StatusResponse{Node: "far", Ready: true, Digest: "x", Revision: 5, LeaderSilenceMillis: 40, Members: []*kvpb.Member{m}, Diagnostics: &kvpb.Diagnostics{}}
	x.a.Leader, x.a.Revision = "a", 12
	x.Members = append(x.Members, client.NodeStatus{Member: m, Status: far})
	return x, far
}

func TestStandbyFindings(t *testing.T) {
	type status = *kvpb.StatusResponse
	for want, change := range map[string]func(cluster, status){
		healthy: func(_ cluster, far status) { far.Diagnostics.SyncMicros = 500_000 },
		"Warning: the standby far does not answer.":              func(x cluster, _ status) { x.lose(3) },
		"Warning: the standby far has heard no leader for 90 s.": func(_ cluster, far status) { far.Ready, far.LeaderSilenceMillis = false, 90_000 },
		"Warning: the standby far is 10001 revisions behind.":    func(x cluster, _ status) { x.a.Revision = 10_006 },
		"Warning: the standby far is rebuilding.":                func(_ cluster, far status) { far.Ready, far.State = false, api.StateRebuilding },
		"Warning: the standby far reports no_space.":             func(_ cluster, far status) { far.Alarms = []string{"no_space"} },
		"Warning: the standby far is not ready.":                 func(_ cluster, far status) { far.Ready = false },
		"Degraded: c does not answer.":                           func(x cluster, _ status) { x.lose(2); x.lose(3) },

		"Diverged: c and far have different data at the same log index.": func(_ cluster, far status) { far.Digest = "y" },
	} {
		x, far := withStandby()
		change(x, far)
		v := Judge(x.Evidence)
		if got := v.Headline(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		for _, f := range v.Findings {
			if !hasSection(t, f.Runbook) {
				t.Errorf("%s: there is no runbook %s", want, f.Runbook)
			}
		}
	}
}

func TestStandbyLine(t *testing.T) {
	x, far := withStandby()
	if got := StandbyLine(x.Members, far) + StandbyLine(x.Members, x.a); got != "far is a standby: 7 revisions behind, no message from a leader for 40 ms" {
		t.Error(got)
	}
	x.lose(0)
	far.LeaderSilenceMillis = 300_000
	if got := StandbyLine(x.Members, far); got != "far is a standby: no message from a leader for 5 minutes" {
		t.Error(got)
	}
}
