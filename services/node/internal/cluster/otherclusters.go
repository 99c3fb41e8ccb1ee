package cluster

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ErrOtherCluster means that another cluster runs where this node expects its own. Nothing is recorded in the data
// directory, so the node starts again once the other cluster is gone.
var ErrOtherCluster = errors.New("the data directory belongs to another cluster with the same node names, or predates a restore")

// Announced implements identity.Source.
func (v *View) Announced() identity.Identity {
	r := v.Roster()
	return identity.Identity{Kind: identity.Node, UID: r.GetUid(), Version: r.GetVersion(), RestoredAt: r.GetRestoredMillis()}
}

// Met implements identity.Source. It does not adopt the other server's cluster, because a node learns which cluster it belongs to
// only from a roster.
func (v *View) Met(other identity.Identity) {
	if other.UID != "" {
		v.metMember.Store(true)
	}
}

// MetMember reports whether a server that already belongs to a cluster has connected to this node.
func (v *View) MetMember() bool { return v.metMember.Load() }

// survey yields the identities of the servers that answer at the peer addresses and accept this node's secret. Unless clusterID
// is 0, they must also have that cluster id.
func (v *View) survey(ctx context.Context, clusterID uint64, addresses []string) iter.Seq2[string, identity.Identity] {
	routeTLS, err := v.Options.routeTLS()
	if err != nil {
		addresses = nil // StartPeers reports this error
	}
	return natsbus.SurveyPeers(ctx, natsbus.PeerConfig{ClusterID: clusterID, Secret: v.Options.Secret, RouteTLS: routeTLS}, addresses)
}

// ClusterRuns reports whether any other member answers, and already belongs to a cluster.
func (v *View) ClusterRuns(ctx context.Context) bool {
	var addresses []string
	for _, m := range v.Others() {
		addresses = append(addresses, m.PeerAddress)
	}
	for _, found := range v.survey(ctx, v.ClusterID, addresses) {
		if found.UID != "" {
			return true
		}
	}
	return false
}

// AwaitOneCluster blocks while the nodes in --peers belong to two different clusters. A node without data calls it before
// connecting to the peer bus, because the node could otherwise take a member's place in the wrong cluster. It fails only when ctx
// ends.
func (v *View) AwaitOneCluster(ctx context.Context) error {
	var logged time.Time
	wait.Poll(ctx, time.Second, func() bool {
		one, other := v.conflictingPeers(ctx)
		if one != "" && time.Since(logged) >= WaitingNotice {
			logged = time.Now()
			v.Options.Log.Warn("waiting, because --peers names nodes of two clusters, such as a restored copy and its origin: correct --peers, or use --join", "one", one, "other", other)
		}
		return one == ""
	})
	return ctx.Err()
}

func (v *View) conflictingPeers(ctx context.Context) (one, other string) {
	var addresses []string
	for _, p := range v.Options.Peers {
		addresses = append(addresses, p.Address)
	}
	seen := map[string]identity.Identity{}
	for address, found := range v.survey(ctx, v.ClusterID, addresses) {
		for earlier, before := range seen {
			if found.Excludes(before) || before.Excludes(found) {
				return earlier, address
			}
		}
		seen[address] = found
	}
	return "", ""
}

// YieldToSuccessor stops this node with fail if another cluster has replaced the node's cluster at the members' addresses. That
// prevents the old members from forming a quorum when their machines return after a restore. It checks only in the first seconds
// after the process starts or resumes from a suspension, and after several seconds without a leader. So another cluster cannot
// stop a working cluster. It returns when ctx ends.
func (v *View) YieldToSuccessor(ctx context.Context, hasLeader func() bool, fail func(error)) {
	const checks = 5
	for due, leaderless := checks, 0; ; {
		leaderless++
		if hasLeader() {
			leaderless = 0
		} else if leaderless%checks == 0 {
			due = max(due, 1)
		}
		if due > 0 {
			complete, err := v.findSuccessor(ctx)
			if err != nil {
				fail(err)
				return
			}
			due--
			if complete {
				due = 0
			}
		}
		slept := time.Now().Round(0) // the wall clock, unlike the monotonic one, includes a suspension
		if !wait.Idle(ctx, v.Options.Timing.LeaderCheck()) {
			return
		}
		if time.Since(slept) > v.Options.Timing.Outage() {
			due = checks
		}
	}
}

// findSuccessor returns an error if a cluster that was restored later than this one runs at the address of any voter, or if any
// other cluster runs at the addresses of a majority. complete says that all addresses have answered.
func (v *View) findSuccessor(ctx context.Context) (complete bool, err error) {
	own, r := v.Announced(), v.Roster()
	var addresses []string
	for _, m := range v.Others() {
		if own.UID != "" && IsVoter(r, m.Id) {
			addresses = append(addresses, m.PeerAddress)
		}
	}
	answered, taken := 0, 0
	for address, other := range v.survey(ctx, 0, addresses) {
		answered++
		if !own.Differs(other) {
			continue
		}
		if taken++; other.RestoredAt > own.RestoredAt || 2*taken > len(r.Voters) {
			return false, fmt.Errorf("%w: its UID is %s, but the cluster %s runs at %s, the address of one of its voters; to join that cluster, start this node with an empty data directory; if that is only a copy, stop it, and start this node again",
				ErrOtherCluster, own.UID, other.UID, address)
		}
	}
	return answered == len(addresses), nil
}
