package session

import "time"

const (
	// idleTime ends a session without page loads. Automatic refreshes do not count.
	idleTime = 30 * time.Minute
	// sessionsMax bounds the sessions, each of which has a connection to the cluster.
	sessionsMax = 1000
)
