package bootstrap

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// locateEvery is how often a member without a leader asks the nodes in --join for their addresses.
const locateEvery = 2 * time.Second

// Locate finds the new addresses of members while this node has no leader to learn them from, for example after all members have
// moved at once. It runs until ctx ends. It asks the node at each of the URLs separately, because a node knows only its own new
// address. Once there is a leader, all nodes announce their addresses.
func Locate(ctx context.Context, v *cluster.View, urls string, hasLeader func() bool) {
	var wg sync.WaitGroup
	for i, at := range svc.List(urls) {
		wg.Go(func() {
			var logged string
			for wait.Idle(ctx, locateEvery) {
				if hasLeader() || v.Alone() {
					continue
				}
				err := locateAt(ctx, v, at)
				if err == nil || ctx.Err() != nil {
					continue
				}
				why := err.Error()
				if strings.Contains(urls, "@") { // hide the error: a comma in a password would split the URL, and expose a part as an address
					why = string(api.KindOf(err))
				}
				if why != logged {
					logged = why
					v.Options.Log.Info("no leader is known, and a node in --join did not tell its address", "position", i+1, "error", why)
				}
			}
		})
	}
	wg.Wait()
}

// locateAt asks the node at a client URL for its status, and records the peer addresses in it.
func locateAt(ctx context.Context, v *cluster.View, at string) error {
	ctx, cancel := context.WithTimeout(ctx, v.Options.Timing.Request())
	defer cancel()
	c, err := connect(ctx, &v.Options, at)
	if err != nil {
		return err
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if uid := v.Roster().GetUid(); status.ClusterId != v.ClusterID || (uid != "" && status.ClusterUid != "" && status.ClusterUid != uid) {
		return fmt.Errorf("%s belongs to another cluster, or to a restored one", status.Node)
	}
	for id, address := range addressesIn(status) {
		if v.Relocate(id, address) {
			v.Options.Log.Info("found a member at another address, through --join", "member", v.NameOf(id), "address", address)
		}
	}
	return nil
}

// addressesIn returns the peer addresses in a status that are certain to be current: those of the answering node and of its
// leader. The other members' addresses may be outdated.
func addressesIn(status *kvpb.StatusResponse) map[uint64]string {
	found := map[uint64]string{}
	for _, m := range status.Members {
		if m.Leader {
			found[m.Id] = m.PeerAddress
		}
	}
	found[status.NodeId] = status.PeerAddress
	return found
}

// JoinHosts returns the hosts in --join, as HOST:PORT.
func JoinHosts(urls string) (hosts []string) {
	for _, at := range svc.List(urls) {
		if !strings.Contains(at, "://") {
			at = "nats://" + at
		}
		if u, err := url.Parse(at); err == nil && u.Hostname() != "" {
			hosts = append(hosts, net.JoinHostPort(u.Hostname(), "4222")) // only the host matters: the network route is the same for every port
		}
	}
	return hosts
}
