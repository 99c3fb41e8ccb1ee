package watch

import (
	"time"

	"github.com/kvorum/kvorum/services/watch/internal/history"
)

const (
	// RequestsMax bounds the requests that are answered at the same time. Further ones wait.
	RequestsMax = history.RequestsMax

	// routesLook is how often the routes are looked at, membersEvery how often a node is
	// asked for the members while they stay the same.
	routesLook   = time.Second
	membersEvery = 30 * time.Second

	// stopWithin bounds each step of stopping, restartAfter is the pause after a
	// failed replica.
	stopWithin   = 500 * time.Millisecond
	restartAfter = time.Second
)
