package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

func TestShutdownDelayGrowsWithTheElectionTimeout(t *testing.T) {
	const absent = 99
	p := startPair(t)
	scale := timing.Scale(30 * time.Second)
	view := cluster.NewView(cluster.Options{Timing: scale})
	view.SetRoster(&command.Roster{Members: []*command.Member{{Id: absent, Name: "c"}}, Voters: []uint64{view.NodeID, absent}})
	// This set has no service account, so it makes no requests.
	m := &Manager{Log: p.Log, Set: &statefulset.Set{}, raft: p.raft, data: &cluster.Metadata{View: view}, peers: p.peers}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		m.DelayShutdown(t.Context())
		if waited, want := time.Since(began), 10*scale.Election(); waited != want {
			t.Errorf("the node waited %v for a leader, want %v", waited, want)
		}
	})
}
