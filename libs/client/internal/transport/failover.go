package transport

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The files failover*.go move a NATS connection from a node without a leader to a node that has one.
//
// The connection moves only after a second connection has shown that the other node has a working leader. So the connection does
// not move during an election, or while no majority exists. It sends nothing until failoverMonitor.Suspect is called, or the
// server announces lame duck mode.

const (
	// failoverInterval is the time between checks of a suspected node. It doubles after each search for another node, up to
	// failoverIntervalMax.
	failoverInterval    = 250 * time.Millisecond
	failoverIntervalMax = 8 * time.Second
	// electionTime is how long the connected node may lack a leader, while it is in contact with a majority, before other nodes
	// are probed. It is also how long a probe waits for the probed node to have a leader.
	electionTime = 1750 * time.Millisecond
	// failoverCooldown is the pause after each check that Suspect has triggered, so that an overloaded cluster gets few status requests.
	failoverCooldown = time.Second
)

// failoverDial opens a short-lived connection to one server.
type failoverDial func(url string) (*nats.Conn, error)

// failoverMonitor moves one connection to another node when necessary.
type failoverMonitor struct {
	suspected wait.Signal
	target    atomic.Pointer[nats.Server] // the server for the next attempt to reconnect
}

// newFailoverMonitor returns a failoverMonitor. Connect with its Option, then call Run.
func newFailoverMonitor() *failoverMonitor { return &failoverMonitor{suspected: wait.NewSignal()} }

// Option is a nats.Option that must come after the user's options. It wraps the user's handlers, which keep working.
func (m *failoverMonitor) Option(o *nats.Options) error {
	notify, choose := o.LameDuckModeHandler, o.ReconnectToServerCB
	o.LameDuckModeHandler = func(nc *nats.Conn) {
		m.Suspect()
		if notify != nil {
			notify(nc)
		}
	}
	o.ReconnectToServerCB = func(pool []nats.Server, info nats.ServerInfo) (*nats.Server, time.Duration) {
		if target := m.target.Swap(nil); target != nil || choose == nil {
			return target, 0 // with nil, nats.go chooses
		}
		return choose(pool, info)
	}
	return nil
}

// Suspect asks Run to check the connected node. It returns at once, and does nothing if m is nil.
func (m *failoverMonitor) Suspect() {
	if m != nil {
		m.suspected.Notify()
	}
}

// Run checks the connected node after each call of Suspect, and moves the connection if necessary, until ctx ends.
func (m *failoverMonitor) Run(ctx context.Context, nc *nats.Conn, dial failoverDial) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.suspected:
			m.resolve(ctx, nc, dial)
			sleep(ctx, failoverCooldown)
		}
	}
}

// resolve checks the connected node repeatedly, and moves the connection if another node is better. It returns once the connected
// node is serving, or its health is unknown.
func (m *failoverMonitor) resolve(ctx context.Context, nc *nats.Conn, dial failoverDial) {
	began, previous := time.Now(), healthUnknown
	intervals := wait.Backoff{First: failoverInterval, Max: failoverIntervalMax}
	for interval := intervals.Next(); sleep(ctx, interval); {
		server, now := nc.ConnectedServerId(), checkHealth(ctx, nc)
		if now == healthServing || now == healthUnknown {
			return
		}
		// One late heartbeat can make a node report once that it reaches no majority, so require two such reports in a row.
		if (now == healthMinority && previous == healthMinority) || time.Since(began) >= electionTime {
			interval = intervals.Next()
			// Check the connected node again: the election that gave the target a leader may have given the connected node a
			// leader too.
			if target := searchServing(ctx, nc, dial); target != nil && checkHealth(ctx, nc) != healthServing && nc.ConnectedServerId() == server {
				m.target.Store(target)
				_ = nc.ForceReconnect() // fails only if the connection is closed
			}
		}
		previous = now
	}
}

// searchServing probes the servers in nc's pool, and returns the first that turns out to have a working leader, or nil. The address in
// use is probed too, because it may be that of a load balancer.
func searchServing(ctx context.Context, nc *nats.Conn, dial failoverDial) *nats.Server {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pool, current := nc.ServerPool(), nc.ConnectedServerId()
	results := make(chan *nats.Server, len(pool))
	for _, s := range pool {
		go func() {
			// The random delay spreads clients over the nodes. It also cancels most probes before they log in, because an earlier
			// probe has succeeded.
			if sleep(ctx, failoverInterval/2) && probeServer(ctx, dial, s.URL.String(), current) {
				results <- &s
			} else {
				results <- nil
			}
		}()
	}
	for range pool {
		if s := <-results; s != nil {
			return s
		}
	}
	return nil
}

// probeServer reports whether url leads to a serving node other than the server with the id current.
func probeServer(ctx context.Context, dial failoverDial, url, current string) bool {
	nc, err := dial(url)
	if err != nil {
		return false
	}
	defer nc.Close()
	if nc.ConnectedServerId() == current {
		return false
	}
	for began := time.Now(); checkHealth(ctx, nc) != healthServing; {
		if time.Since(began) >= electionTime || !sleep(ctx, failoverInterval) {
			return false
		}
	}
	return true
}

// sleep waits for a random time between d/2 and d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool { return wait.Sleep(ctx, d/2+rand.N(d/2)) }
