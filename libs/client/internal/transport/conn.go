// Package transport is the request path of the Go client. It owns the NATS connection, the attempts
// of each request, batching and failover, and knows nothing of keys, sessions or watches.
//
// libs/api/RETRIES.md has the design, and package retry makes its decisions. A request passes through
// admission.go, call.go, batch.go and send.go. link.go pings the server and leaves a silent one, by
// what socket.go measures.
package transport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/retry"
	"github.com/kvorum/kvorum/libs/api"
)

// Node is a storage node in this process: see client.Node.
type Node interface {
	Answer(ctx context.Context, m *nats.Msg, timeout <-chan time.Time) (*nats.Msg, error)
}

// Config configures a Conn.
type Config struct {
	// Timeout bounds a call whose context has no deadline. Unless it is Exact, the time in which the
	// connection is busy does not count.
	Timeout   time.Duration
	Exact     bool
	NATS      []nats.Option
	Prefix    Prefix
	GivenOnly bool // the members' addresses are not used
	Node      Node // nil if it is in another process
}

// Conn sends requests to one cluster. It is safe for concurrent use.
type Conn struct {
	*link
	config        Config
	reads, writes *lane
	large, values *fair.Gate // see admit
	pageBytes     atomic.Int64
	floor         atomic.Pointer[[]string] // the last api.HeaderFloor
	second        secondConn
	sender        func() []string // the value of api.HeaderSender
	// calls are those that needed no supervisor. A timer and channels for each request would cost a
	// gateway more than its node takes to parse it.
	calls sync.Pool

	loginRefused atomic.Bool
}

// New uses a connection that the caller has made, and never breaks it.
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
	link *link         // nil if the deadline is exact
	busy time.Duration // of the link when the call began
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

// Bound returns a context that ends when a call would that begins now.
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

// WithCause makes err also match the error of a context that has ended.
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
