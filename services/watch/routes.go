package watch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// memberNames holds the names of the cluster's members other than a standby, as followMembers has last seen them.
type memberNames struct {
	mu    sync.Mutex
	names []string
}

func (n *memberNames) set(members []*kvpb.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names = n.names[:0]
	for _, m := range members {
		if !m.GetStandby() {
			n.names = append(n.names, m.GetName())
		}
	}
}

func (n *memberNames) list() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.names)
}

// routed returns the number of members to which this replica has a route.
func (n *memberNames) routed(interest func(subject string) bool) (count uint32) {
	for _, name := range n.list() {
		if interest(api.SubjectStatus + "." + name) {
			count++
		}
	}
	return count
}

// followMembers keeps a route to each member's advertised address, besides the configured routes, until ctx
// ends. So the fan-out stays on the bus when its initial nodes are replaced. It requests the member list
// periodically, and when its routes change.
func followMembers(ctx context.Context, cfg Config, bus *natsbus.ClientBus, names *memberNames) {
	nc, err := bus.Service()
	if err != nil {
		return // the replica cannot connect either, and says so
	}
	defer nc.Close()
	var routes uint64 // the set when a node last answered
	var answered time.Time
	var members []string
	for range wait.Every(ctx, routesLook) {
		set := bus.RouteSet()
		if set == routes && time.Since(answered) < membersEvery {
			continue
		}
		listed, err := askMembers(ctx, nc)
		if err != nil {
			continue // there may be no route yet
		}
		routes, answered = set, time.Now()
		names.set(listed)
		current := routeAddresses(listed)
		if len(current) == 0 || slices.Equal(current, members) {
			continue
		}
		if err := bus.SetRoutes(slices.Concat(cfg.Routes, current)); err != nil {
			cfg.Logger.Warn("cannot update the routes", "members", current, "error", err)
			continue
		}
		members = current
		cfg.Logger.Info("routes to the members of the cluster", "members", current, "routes", cfg.Routes)
	}
}

// askMembers returns the members, from any node.
func askMembers(ctx context.Context, nc *nats.Conn) ([]*kvpb.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, follow.Timeout)
	defer cancel()
	status, err := follow.Status(ctx, nc, api.SubjectStatus)
	return status.GetMembers(), err
}

// routeAddresses returns the members' route addresses, sorted.
func routeAddresses(members []*kvpb.Member) (all []string) {
	for _, m := range members {
		if m.GetRouteAddress() != "" {
			all = append(all, m.GetRouteAddress())
		}
	}
	slices.Sort(all)
	return all
}
