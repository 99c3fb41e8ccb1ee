package embedded

import "time"

// Bounds of starting and stopping a server.
const (
	StartWithin = 5 * time.Second
	StopWithin  = 5 * time.Second
	// ConnectWithin is for connections inside the process, which only a lack of CPU can delay.
	ConnectWithin = 30 * time.Second
)

// RouteBacklogBytes bounds the data that a server queues for a route while the route's pings are unanswered.
const RouteBacklogBytes = 32 << 20
