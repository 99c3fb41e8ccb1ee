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

// awaitMode waits for a route, and reports whether the fan-out must broadcast. A new cluster has no version at first, and must not.
func awaitMode(ctx context.Context, bus *natsbus.ClientBus, cluster *affiliation) (broadcasts bool) {
	wait.Poll(ctx, 10*time.Millisecond, func() bool { return bus.Routes() > 0 })
	earlier, own := routedToEarlierRelease(bus), cluster.Announced()
	return !own.AllAnnounce() && (earlier || own.Version > 0)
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
