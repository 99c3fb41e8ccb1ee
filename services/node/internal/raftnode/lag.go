package raftnode

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// watchLag fails reads that have waited too long for the state, and detects when the state is behind the leader's, as after a
// long absence. On a node that is behind, a read would wait although another node could answer it. So such a node reports that it
// is not ready, and if it is a follower, it answers reads only while there is no leader. A node counts as behind from its start,
// and until a linearizable read succeeds in time.
func (n *Node) watchLag(ctx context.Context) {
	var probed time.Time
	for range wait.Every(ctx, wait.Tick) {
		// Allow twice the quorum latency: on every node, an entry may have to wait for one disk sync before its own sync begins.
		usual := 2 * n.quorumLatency.Load()
		if !n.behind.Load() && (n.snapshots.busy.Load() || n.readers.stuck(int64(n.opts.Timing.Lag())+usual)) {
			n.opts.Log.Info("the state is lagging: redirecting reads to other nodes")
			n.setBehind(true)
		}
		if n.behind.Load() && time.Since(probed) >= probeEvery {
			probed = time.Now()
			n.Read(probe(func(err error) {
				if err == nil && !n.snapshots.busy.Load() && n.behind.Load() {
					n.opts.Log.Info("the state has caught up: serving reads")
					n.setBehind(false)
				}
			}), n.Now()+int64(n.opts.Timing.LeaderWait())+usual)
		}
		n.checkPromptness(time.Duration(usual))
		n.readers.expire(n.Now())
	}
}

func (n *Node) setBehind(behind bool) {
	n.behind.Store(behind)
	n.observer.LagChanged()
}

// Behind reports whether the state is too far behind to serve reads.
func (n *Node) Behind() bool { return n.behind.Load() }

// QuorumLatency is how long a quorum currently needs to sync and acknowledge an entry, or 0 if that is unknown.
func (n *Node) QuorumLatency() time.Duration { return time.Duration(n.quorumLatency.Load()) }
