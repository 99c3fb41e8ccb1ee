package embedded

import (
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// Below longRoundTrip, the server's own jitter of 100 ms soon separates colliding attempts.
	longRoundTrip = 50 * time.Millisecond
	// A route cannot be opened if the round trip exceeds maxRoundTrip.
	maxRoundTrip = time.Second
)

// collisionDelay returns how long srv waits after the CONNECT of the server remoteID, on the connection rid.
//
// Two servers that dial each other within half a round trip each keep their own connection, and close the other
// as a duplicate. Both dial again a second later, so they keep colliding. To break the tie, the server with the higher id
// waits for two round trips: one until the dialer's INFO arrives, and one in which its own connection is
// closed if they have collided. It then accepts the dialer's.
//
// The connection of Route.Examine is never delayed, because its name sorts after all server ids.
func collisionDelay(srv *server.Server, remoteID string, rid uint64, roundTrip time.Duration) time.Duration {
	if roundTrip < longRoundTrip || remoteID >= srv.ID() {
		return 0
	}
	// A reload authenticates the established routes again.
	all, err := srv.Routez(nil)
	if err != nil || slices.ContainsFunc(all.Routes, func(r *server.RouteInfo) bool { return r.Rid == rid }) {
		return 0
	}
	return 2 * min(roundTrip, maxRoundTrip)
}
