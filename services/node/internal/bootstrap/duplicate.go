package bootstrap

import (
	"context"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// askForOwnAddress returns the peer address that a running cluster has for the member with this node's name. A node without data
// knows only its --peers, which may have another. The node asks under an id of its own, so it gets no message for that member.
//
// The result is empty if no member answers. The node may then start, because the members refuse it while another process has its
// name.
func askForOwnAddress(ctx context.Context, v *cluster.View) (string, error) {
	outsider := v.Outsider()
	if !outsider.ClusterRuns(ctx) {
		return "", nil
	}
	peers, err := outsider.StartPeers(ctx, discardInbox{})
	if err != nil {
		return "", err
	}
	defer peers.Close()
	asking, cancel := context.WithTimeout(ctx, listenFor)
	defer cancel()
	wait.Poll(asking, cluster.HelloEvery, func() bool {
		peers.Hello(asking, roster.Hello{Node: outsider.NodeID})
		return outsider.Roster().GetVersion() > 0
	})
	return roster.Named(outsider.Roster(), v.Name).GetPeerAddress(), ctx.Err()
}
