package connections

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// answerWithin is how long a new connection waits for its user's other connections to answer a PING. It is half of the time
	// for which NATS clients wait for their login.
	answerWithin = time.Second
	// silenceMax is how long a connection has to answer a PING before it is closed.
	silenceMax = 5 * time.Second
)

// SilenceCheck finds the dead connections of a principal (a client identity) that has reached one of its limits.
//
// After a network outage, clients reconnect while the server still has their old connections. The server's routine PINGs take up
// to a minute to detect that the old connections are dead, and meanwhile those must not count against a limit. So a check sends a
// PING to each of the principal's clients and leaf nodes, and closes those that send neither a PONG nor a message within
// silenceMax. A leaf node checks its own clients.
type SilenceCheck interface {
	// Silent returns the ids of the connections that have not answered within a second. It returns
	// sooner if all have. The result must not be changed.
	Silent() []uint64
	// Done reports whether the dead connections are closed, and the services in this process have had time to release their
	// resources.
	Done() bool
}

type silenceCheck struct {
	silent   []uint64 // set before answered is closed
	answered chan struct{}
	done     chan struct{}
}

func (c *silenceCheck) Silent() []uint64 {
	<-c.answered
	return c.silent
}

func (c *silenceCheck) Done() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// CheckSilence starts to search a principal's connections for dead ones, or returns the search that is running. It does not
// block.
func (t *Table) CheckSilence(principal string) SilenceCheck {
	c := &silenceCheck{answered: make(chan struct{}), done: make(chan struct{})}
	running, found := t.silence.LoadOrStore(principal, c)
	if found {
		return running.(SilenceCheck)
	}
	go func() {
		waiting := ping(t.srv, principal)
		waiting.await(t.srv, answerWithin)
		c.silent = slices.Sorted(maps.Keys(waiting))
		close(c.answered)
		waiting.await(t.srv, silenceMax-answerWithin)
		for id := range waiting {
			_ = t.srv.DisconnectClientByID(id) // fails if the connection is already closed
		}
		// Give the services time to release the connections' resources. This also bounds the rate of PINGs while new connections
		// are refused.
		time.Sleep(answerWithin / 2)
		t.silence.Delete(principal)
		close(c.done)
	}()
	return c
}

// unansweredPing maps the id of each pinged connection to a function that reports whether it has sent anything since the PING.
type unansweredPing map[uint64]func() bool

// ping sends a PING to the clients and leaf nodes of a principal. It leaves out clients that have just connected.
func ping(srv *server.Server, principal string) unansweredPing {
	waiting, options := unansweredPing{}, &server.ConnzOptions{Account: principal, Limit: math.MaxInt}
	clients, err := srv.Connz(options)
	if err != nil {
		return waiting // Connz fails only for invalid options
	}
	for _, info := range clients.Conns {
		c := srv.GetClient(info.Cid)
		if c != nil && time.Since(info.Start) >= 2*answerWithin {
			waiting.add(c)
		}
	}
	_, _ = srv.Connz(options) // sends the PINGs
	for _, id := range leafs.ByPrincipal(srv)[principal] {
		c := srv.GetLeafNode(id)
		if c != nil {
			waiting.add(c)
		}
	}
	return waiting
}

// add requests a PING for a connection.
func (u unansweredPing) add(c server.ClientAuthentication) {
	count := natsx.Counters(c)
	before, _, _ := count()
	natsx.RequestPing(c)
	u[c.GetID()] = func() bool {
		received, _, _ := count()
		return received != before || natsx.Answered(c)
	}
}

// await waits up to the given time, and removes from u the connections that answer or close meanwhile. It adds up its own pauses
// instead of reading the clock, so that a stall of this process does not count against the clients.
func (u unansweredPing) await(srv *server.Server, within time.Duration) {
	polls := wait.Backoff{First: wait.PauseMin, Max: wait.Tick}
	for within > 0 && len(u) > 0 {
		pause := min(polls.Next(), within)
		time.Sleep(pause)
		within -= pause
		maps.DeleteFunc(u, func(id uint64, alive func() bool) bool {
			return alive() || (srv.GetClient(id) == nil && srv.GetLeafNode(id) == nil)
		})
	}
}
