package watch

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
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
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	status, err := askStatus(ctx, nc, api.SubjectStatus)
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

// A replica that resumes waits for its routes for routesPatience plus routesRoundTrips round trips: a route's
// handshakes take about five, and each member's answer takes one. All events wait meanwhile, so a fast
// cluster must not wait long for a member whose route port is cut off.
const (
	routesPatience   = 2 * time.Second
	routesRoundTrips = 10
)

// awaitMembers waits, for a bounded time, until every reachable member has answered ask. An event that
// is published before there is a route to a node never reaches the subscribers of that node. Those of a
// standby catch up from the history instead, so that the others do not wait for its link.
func awaitMembers(ctx context.Context, roundTrip time.Duration, ask func(context.Context, string) (*kvpb.StatusResponse, error)) {
	// No route can be opened at a round trip above a second.
	ctx, cancel := context.WithTimeout(ctx, routesPatience+routesRoundTrips*min(roundTrip, time.Second))
	defer cancel()
	await := func(subject string) (status *kvpb.StatusResponse) {
		wait.Until(ctx, func() bool {
			var err error
			status, err = ask(ctx, subject)
			return err == nil
		})
		return status
	}
	for _, m := range await(api.SubjectStatus).GetMembers() {
		if m.GetReachable() && !m.GetStandby() && m.GetName() != "" {
			await(api.SubjectStatus + "." + m.GetName())
		}
	}
}

func askStatus(ctx context.Context, nc *nats.Conn, subject string) (*kvpb.StatusResponse, error) {
	reply, err := nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}})
	if err != nil {
		return nil, err
	}
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		return nil, e
	}
	status := new(kvpb.StatusResponse)
	if err := proto.Unmarshal(reply.Data, status); err != nil {
		return nil, fmt.Errorf("read a status: %w", err)
	}
	return status, nil
}
