package embedded

import (
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// If the round trip is below longRoundTrip, two servers that dial each other at the same time need no extra delay: the
	// server's own jitter of 100 ms soon separates their attempts.
	longRoundTrip = 50 * time.Millisecond
	// A route cannot be opened if the round trip exceeds maxRoundTrip.
	maxRoundTrip = time.Second
)

// collisionDelay returns how long srv waits before it accepts the route connection rid, on which the server remoteID has just
// sent CONNECT.
//
// If two servers dial each other within half a round trip, each keeps the connection that it has dialed, and closes the other as
// a duplicate. Both dial again a second later, so they keep colliding. To break the tie, the server with the higher id waits for
// two round trips before it accepts an incoming route. In the first, the dialing server's INFO arrives. In the second, the
// waiting server's own connection is closed, if the two have collided.
//
// The connection of Route.Examine is never delayed, because its name sorts after all server ids.
func collisionDelay(srv *server.Server, remoteID string, rid uint64, roundTrip time.Duration) time.Duration {
	if roundTrip < longRoundTrip || remoteID >= srv.ID() {
		return 0
	}
	// Do not delay an established route: a reload of the options authenticates those again.
	all, err := srv.Routez(nil)
	if err != nil || slices.ContainsFunc(all.Routes, func(r *server.RouteInfo) bool { return r.Rid == rid }) {
		return 0
	}
	return 2 * min(roundTrip, maxRoundTrip)
}
