package bootstrap

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// askPeersEvery is how often a restored node asks the other initial members whether they have data.
	askPeersEvery = 250 * time.Millisecond
	// listenFor is how long a node waits for running members to connect, which dial it every second.
	listenFor = 3 * time.Second
)

// AwaitEmptyPeers delays the first start after a restore until all other nodes in --peers have answered that they have no data. A
// restored node is a quorum by itself, so it would otherwise serve beside another restored node, or beside the cluster that it
// was meant to repair. A majority is not enough, because two restored nodes could count the same empty one.
func AwaitEmptyPeers(ctx context.Context, data *cluster.Metadata, o Options) error {
	if !data.Get().Restored {
		return nil
	}
	outsider := data.Outsider()
	if err := checkFirstStart(data.View, outsider.Alone(), o.Join); err != nil {
		return err
	}
	peers, err := outsider.StartPeers(ctx, discardInbox{})
	if err != nil {
		return err
	}
	defer peers.Close()
	if !outsider.Alone() {
		if err := awaitEmpty(ctx, outsider, peers, o); err != nil {
			return err
		}
	}
	if err := checkNoFormerMembers(ctx, outsider, peers); err != nil {
		return err
	}
	return data.Update(func(m *roster.Membership) { m.Restored = false })
}

// checkFirstStart refuses settings that point to other nodes which the restored node cannot ask.
func checkFirstStart(v *cluster.View, alone bool, join string) error {
	switch {
	case alone && join != "":
		return svc.Usagef("this node was restored as a new cluster, but --join names an existing one: to rejoin that cluster, " +
			"start with an empty data directory; to replace it, start with the --peers of the restore, and without --join")
	case len(v.Options.Peers) == 0 && v.ClusterID != cluster.ID([]cluster.Peer{{Name: v.Name}}, v.Token):
		return svc.Usagef("--peers is missing: the first start after a restore needs the --peers of the restore")
	}
	return nil
}

// checkNoFormerMembers fails if members of this node's former cluster still call its peer address. Only those with the same initial
// members and token can open a route. The others are known by their attempts. The token of a restored cluster is meant to keep old
// nodes away, so with it, only those count that have the same token, from an earlier restore.
func checkNoFormerMembers(ctx context.Context, outsider *cluster.View, peers *cluster.Peers) error {
	// Earlier calls and routes may be those of nodes in --peers, which have been emptied since.
	earlier := peers.CallsOfOtherClusters()
	attempted := func() bool { return peers.CallsOfOtherClusters() > earlier }
	replace := "stop all its nodes, and start this node again"
	if strings.HasPrefix(outsider.Token, cluster.RestoredTokenPrefix) {
		listener, err := outsider.ListenForToken()
		if err != nil {
			return err
		}
		defer listener.Close()
		attempted, replace = listener.MetMember, replace+", or restore with a --cluster-token that it does not have"
	}
	called := func() bool { return (outsider.Alone() && outsider.MetMember()) || attempted() }
	listening, cancel := context.WithTimeout(ctx, listenFor)
	defer cancel()
	wait.Poll(listening, askPeersEvery, called)
	if called() {
		return svc.Usagef("this node was restored as a new cluster, but other members of its former cluster still run: to rejoin that cluster, "+
			"start with an empty data directory, and with --join in place of --peers; to replace it, %s", replace)
	}
	return ctx.Err()
}

// awaitEmpty returns when all members of the outsider's roster answer without data in the same round.
func awaitEmpty(ctx context.Context, outsider *cluster.View, peers *cluster.Peers, o Options) error {
	hello := roster.Hello{Node: outsider.NodeID, Version: roster.Supported()}
	logged := time.Now()
	wait.Poll(ctx, askPeersEvery, func() bool {
		awaited := notEmpty(peers, outsider.Others(), peers.Broadcast[roster.HelloReply](ctx, cluster.SubjectHello, hello))
		var because []any
		if o.Set != nil && len(awaited) > 0 {
			if absent, err := o.Set.Absent(ctx); err != nil {
				because = []any{"error", err}
			} else {
				maps.DeleteFunc(awaited, func(name, _ string) bool { return absent(name) })
			}
		}
		if len(awaited) > 0 && time.Since(logged) >= cluster.WaitingNotice {
			logged = time.Now()
			outsider.Options.Log.Warn(waitingAdvice(outsider, awaited, o.Set != nil), because...)
		}
		return len(awaited) == 0
	})
	return ctx.Err()
}

// notEmpty maps the names of the members that have not answered without data to the reason.
func notEmpty(peers *cluster.Peers, members []*command.Member, replies map[uint64]roster.HelloReply) map[string]string {
	reasons := map[string]string{}
	for _, m := range members {
		switch reply, answered := replies[m.Id]; {
		case answered && reply.State != "":
			reasons[m.Name] = "has data"
		case !answered && peers.Trouble(m.Id) != "":
			reasons[m.Name] = "does not answer: " + peers.Trouble(m.Id)
		case !answered: // a member that has joined, as all do after a restore, has another id than an empty node of that name
			reasons[m.Name] = "does not answer, and may be running with data"
		}
	}
	return reasons
}

func waitingAdvice(v *cluster.View, awaited map[string]string, isPod bool) string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(awaited)) {
		names = append(names, fmt.Sprintf("%s (%s)", name, awaited[name]))
	}
	ifGone := AloneAdvice(cluster.Peer{Name: v.Name, Address: v.Self(0).PeerAddress})
	if isPod {
		ifGone = "scale the StatefulSet to one replica (in the chart, nodes=1), and scale it up once this pod is ready"
	}
	return "this node was restored from a backup, and is waiting for " + strings.Join(names, " and ") + ". " +
		"Restore on one node only, and start all others with the same --peers and empty data directories. " +
		"If a machine is gone, " + ifGone + ". " +
		"If the cluster still runs and only this node needs repair, start this node with an empty data directory instead"
}

// AloneAdvice says how to restore a backup on a node without waiting for other nodes.
func AloneAdvice(self cluster.Peer) string {
	return fmt.Sprintf("restore into an empty data directory with `--peers %s=%s --cluster-token %s%s`, start %[1]s with the same flags, and add the other nodes with --join",
		self.Name, self.Address, cluster.RestoredTokenPrefix, time.Now().UTC().Format("20060102-1504"))
}
