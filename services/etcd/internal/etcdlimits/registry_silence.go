package etcdlimits

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// A connection that is being checked gets a TCP keepalive probe whenever it has been silent for
	// probeEvery. It is closed if its peer has acknowledged nothing for silenceMax after the check began.
	probeEvery = time.Second
	silenceMax = 5 * time.Second
)

// closeDead closes the dead connections of a user who has reached a limit. It returns when the user's remaining connections have
// shown that they are alive, or when ctx ends. Concurrent callers share one check.
//
// After a network outage, clients reconnect while the gateway still has their old connections. The old connections must not count
// against a limit. gRPC cannot ping a chosen connection, so the check uses TCP keepalive probes.
func (r *Registry) closeDead(ctx context.Context, u *user) {
	r.mu.Lock()
	done := u.checked
	if done == nil {
		done = make(chan struct{})
		u.checked = done
		go r.check(u, done)
	}
	r.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (r *Registry) check(u *user, done chan struct{}) {
	var all []*Conn
	r.mu.Lock()
	for _, c := range r.conns {
		if c.user == u {
			all = append(all, c)
		}
	}
	r.mu.Unlock()
	for _, c := range unresponsive(all) {
		_ = c.Close() // fails if it has just closed
	}
	close(done)
	time.Sleep(probeEvery) // the result is reused for this long, which bounds the cost of refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	u.checked = nil
}

// unresponsive returns the connections whose peers do not acknowledge anything.
func unresponsive(conns []*Conn) []*Conn {
	began := time.Now()
	alive := func(c *Conn) bool {
		tcp, ok := c.Conn.(*net.TCPConn)
		return !ok || silence(tcp) <= time.Since(began)+probeEvery
	}
	conns = slices.DeleteFunc(conns, alive)
	for _, c := range conns {
		tcp := c.Conn.(*net.TCPConn)
		// Both calls fail only if the connection is closed. The second restores the listener's defaults.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: probeEvery, Interval: probeEvery})
		defer func() { _ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true}) }()
	}
	ctx, cancel := context.WithTimeout(context.Background(), silenceMax)
	defer cancel()
	wait.Poll(ctx, probeEvery/100, func() bool {
		conns = slices.DeleteFunc(conns, alive)
		return len(conns) == 0
	})
	return slices.DeleteFunc(conns, alive) // check once more, because this process may have stalled since the last poll
}
