// Package transport is the request path of the Go client. It owns the NATS connection, the attempts
// of each request, batching and failover, and knows nothing of keys, sessions or watches.
//
// libs/api/RETRIES.md has the design, and package retry decides when to repeat a request. A call is one request together with all
// attempts to send it. Conn.Do takes a call through these stages:
//
//  1. admission.go waits until the client's limits on requests in flight allow the call.
//  2. call.go makes the first attempt on the caller's goroutine. Only if that attempt is late or fails does a supervisor
//     goroutine ping the server and make further attempts. Earlier attempts stay open, and the reply to any of them counts.
//  3. send.go passes an attempt to a node in this process, to batch.go, which joins concurrent requests into one message, or
//     directly to NATS.
//  4. failure.go classifies a failed attempt: whether to retry, and whether a write may have taken effect.
//
// All attempts of a write have the same message id, so the write takes effect at most once. The store remembers ids for a limited
// time, and a header, the id floor (floor.go), lets it refuse an attempt that arrives after it has forgotten the id. If an
// attempt may have taken effect and no later attempt reveals whether it did, the error is a timeout.
//
// Each Conn also monitors its connection in the background. link.go pings the server, and reconnects if no bytes are transferred,
// as counted by socket.go. pool.go learns the addresses of the cluster's members, and failover.go moves the connection away
// from a node without a leader.
package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/retry"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Node is a storage node in this process: see client.Node.
type Node interface {
	Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error)
}

// Config configures a Conn.
type Config struct {
	// Timeout bounds a call whose context has no deadline. Unless Exact is set, time during which the connection is busy
	// transferring data does not count: see BusyTime.
	Timeout   time.Duration
	Exact     bool
	NATS      []nats.Option
	Prefix    Prefix
	GivenOnly bool // connect only to the given addresses, not to those of other members
	Node      Node // nil unless the node is in this process
	// AllowOffline makes Connect succeed, and keep trying in the background, if no server answers.
	AllowOffline bool
}

// Conn sends requests to one cluster. It is safe for concurrent use.
type Conn struct {
	*link
	config        Config
	reads, writes *lane
	large, values *fair.Gate // limit the large requests, and the writes that return values: see admit
	pageBytes     atomic.Int64
	floor         atomic.Pointer[[]string] // the last api.HeaderFloor
	second        secondConn
	sender        func() []string // the value of api.HeaderSender
	// calls is a pool of call structs, for reuse after calls that needed no retry. Allocating a timer and channels for each
	// request would cost a gateway more than it costs the node to parse the request.
	calls sync.Pool

	loginRefused   atomic.Bool
	startedOffline bool // Connect has returned without a connection
}

// New wraps a NATS connection that the caller has made. The Conn never closes it or forces it to reconnect.
func New(nc *nats.Conn, config Config) *Conn { return newConn(newLink(nc, nil, nil), config) }

func newConn(l *link, config Config) *Conn {
	c := &Conn{link: l, config: config, large: fair.NewGate(largeFits), values: fair.NewGate(valuesFit)}
	c.reads, c.writes = newLane(c, api.SubjectBatch), newLane(c, api.SubjectBatchLeader)
	c.sender = sync.OnceValue(func() []string { return []string{fair.Inbox(c.nc.NewRespInbox())} })
	c.calls.New = newCall
	c.pageBytes.Store(int64(retry.FirstSize(l.RoundTrip())))
	return c
}

// NATS returns the connection.
func (c *Conn) NATS() *nats.Conn { return c.nc }

// deadline is when a call ends.
type deadline struct {
	at   time.Time
	link *link         // extends the deadline by its BusyTime; nil if the deadline is fixed
	busy time.Duration // the link's BusyTime when the call began
}

func (c *Conn) deadlineOf(ctx context.Context, now time.Time) deadline {
	if at, ok := ctx.Deadline(); ok {
		return deadline{at: at}
	}
	d := deadline{at: now.Add(c.config.Timeout)}
	if !c.config.Exact {
		d.link, d.busy = c.link, c.BusyTime()
	}
	return d
}

// UsesDefaultTimeout reports whether the caller has set neither a deadline nor a timeout.
func (c *Conn) UsesDefaultTimeout(ctx context.Context) bool {
	_, bounded := ctx.Deadline()
	return !bounded && !c.config.Exact
}

func (d deadline) left(now time.Time) time.Duration {
	left := min(d.at.Sub(now), retry.Never)
	if d.link != nil {
		left += d.link.BusyTime() - d.busy
	}
	return left
}

// Bound returns a context with the deadline that a call starting now would have.
func (c *Conn) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return c.deadlineOf(ctx, time.Now()).bound(ctx)
}

func (d deadline) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.link == nil {
		return context.WithDeadline(ctx, d.at)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(d.left(time.Now()), func() {
		for left := d.left(time.Now()); left > 0 && wait.Sleep(ctx, left); {
			left = d.left(time.Now())
		}
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}

// WithCause wraps err so that errors.Is also matches the error of ctx, if ctx has ended.
func WithCause(err *api.Error, ctx context.Context) error {
	cause := ctx.Err()
	if cause == nil {
		return err
	}
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) { // see Bound
		cause = context.DeadlineExceeded
	}
	return fmt.Errorf("%w (%w)", err, cause)
}
