// Package membership keeps a running node and its cluster in agreement about who is a member: the
// first start, handshakes that detect rolled-back data, address changes, replacing and leaving,
// and upgrades of the cluster version.
//
// A node announces its own addresses to the leader. Without a leader, it also looks for the others at the addresses in --peers and
// through --join. A learner is promoted when it lags by less than a quarter of a second, or steadily by less than an election
// timeout more than the voters, and has applied all but about 1,000 entries.
package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// Options are the settings of a Manager.
type Options struct {
	Set  *statefulset.Set // nil outside Kubernetes
	Log  *slog.Logger
	Fail func(error) // stops the node
	// NewCluster and LeaveOnStop are as in node.Config.
	NewCluster, LeaveOnStop bool
}

// Raft is what a Manager needs of the Raft node.
type Raft interface {
	Started() bool
	State() *mvcc.Published
	Role() replica.Role
	Do(func(*member.Member))
	Barrier(context.Context) error
	ChangeMembers(*command.Change)
}

// Routes are the connections between the members' client buses.
type Routes interface{ SetRoutes([]string) error }

// Manager manages the membership of one node.
type Manager struct {
	Options
	raft  Raft
	data  *cluster.Metadata
	peers *cluster.Peers
	gate  *Gate

	// founding says that the node has started in a cluster that was new, or with an empty data directory. See CheckVersion.
	founding bool
	self     *command.Member // this node's entry for the roster; set by Join
	unwanted atomic.Uint64   // a member whose removal was requested at cluster version 0
	outdated atomic.Uint64   // the incarnation of the node that isOutdated logged last
}

// New returns a Manager. peers must deliver Raft's messages to gate.
func New(o Options, raft Raft, data *cluster.Metadata, peers *cluster.Peers, gate *Gate) *Manager {
	return &Manager{Options: o, raft: raft, data: data, peers: peers, gate: gate, founding: data.Roster().GetVersion() < roster.OldestServed}
}

// Run returns when ctx has ended and all its goroutines have stopped. It calls caughtUp when a
// rebuilding node has become a full member again.
func (j *Manager) Run(ctx context.Context, routes Routes, caughtUp func()) {
	var wg sync.WaitGroup
	wg.Go(func() { j.runHandshakes(ctx) })
	wg.Go(func() { j.reconcile(ctx, routes) })
	wg.Go(func() { j.upgradeVersion(ctx) })
	if j.Set != nil {
		wg.Go(func() { j.removeAbsent(ctx) })
	}
	if j.LeaveOnStop {
		wg.Go(func() { j.requestPromotion(ctx) })
	}
	if j.data.Rebuilding() {
		wg.Go(func() { j.vouch(ctx, caughtUp) })
	}
	wg.Wait()
}

// PeerAddress returns the address that this node advertises. Join must have returned.
func (j *Manager) PeerAddress() string { return j.self.PeerAddress }
