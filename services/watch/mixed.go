package watch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/watch/internal/broadcast"
)

// This file is for clusters with a node of 0.6.0 or earlier: see package broadcast.

// errModeChanged ends a replica that must start or stop broadcasting.
var errModeChanged = errors.New("the cluster's version has changed")

// routesWait is how long a fan-out that has one route waits for the others, which may lead to an earlier release.
const routesWait = time.Second

// awaitMode waits for the configured number of routes, and reports whether the fan-out must broadcast. The cluster's version alone
// does not say so, because a new cluster begins with a lower one.
func awaitMode(ctx context.Context, bus *natsbus.ClientBus, cluster *affiliation, routes int) (broadcasts bool) {
	const pause = 10 * time.Millisecond
	wait.Poll(ctx, pause, func() bool { return bus.Routes() > 0 })
	ctx, cancel := context.WithTimeout(ctx, routesWait)
	defer cancel()
	wait.Poll(ctx, pause, func() bool {
		complete := bus.Routes() >= routes
		earlier, upgraded := routedToEarlierRelease(bus), cluster.Announced().AllAnnounce()
		broadcasts = earlier && !upgraded
		return earlier || upgraded || complete
	})
	return broadcasts
}

// watchMode calls fail if the result of awaitMode no longer holds.
func watchMode(ctx context.Context, bus *natsbus.ClientBus, cluster *affiliation, broadcasts bool, fail func(error)) {
	for range wait.Every(ctx, wait.Tick) {
		earlier, upgraded := routedToEarlierRelease(bus), cluster.Announced().AllAnnounce()
		if broadcasts && upgraded || !broadcasts && !upgraded && earlier {
			fail(errModeChanged)
		}
		if upgraded {
			return
		}
	}
}

// routedToEarlierRelease also brings the affiliation up to date.
func routedToEarlierRelease(bus *natsbus.ClientBus) bool {
	return slices.Contains(bus.Routed(), identity.Identity{})
}

func (r *replica) broadcast(ctx context.Context, members *memberNames) error {
	r.cfg.Logger.Info("broadcasting events until all nodes are upgraded: plain subscribers can miss some")
	return broadcast.Run(ctx, broadcast.Options{
		Name: r.cfg.Name, Limits: r.limits(), Bus: r.bus, Conn: r.history.Conn, Nodes: r.nodes, History: r.history, Log: r.cfg.Logger,
		RoutedNodes: func() uint32 { return members.routed(r.bus.Interest) }, Observe: r.observe, Begun: r.metrics.begun, Events: &r.metrics.events,
	})
}
