package routing

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/wire"
)

// RelayNode is what a Relay needs from its node. The methods must not block.
type RelayNode interface {
	// ServeRelayed serves requests from a relay, which may be this node's, in their order. It does not retain the slice.
	ServeRelayed([]Relayed)
	// Refusal returns the reply to a request that fails in the relay, and records that failure. It does not read q.Data.
	Refusal(op *wire.Operation, q *RelayRecord, took time.Duration, err error) *nats.Msg
	// NewID returns a message id for a write that has none, and its RelayRecord.AddedIDFloor.
	NewID() (id string, floor uint64)
	// Reachable reports whether another member responds.
	Reachable(name string) bool
}

// RelayOptions are the settings of a Relay.
type RelayOptions struct {
	Name    string // of this node
	Lane    wire.Lane
	Timing  timing.Scale
	Clients *natsbus.ClientBus
	Node    RelayNode
}

// Relay is safe for concurrent use.
type Relay struct {
	RelayOptions
	conn    *nats.Conn // for messages between relays
	replies *nats.Conn // for replies to clients, whose subjects must not pose as those of relays or principals
	// The leader sends its answers to answersTo. If a whole frame is refused, the error arrives below refusalsTo.
	answersTo, refusalsTo string
	epoch                 time.Time
	small, large          *fair.Pool   // the memory of the unanswered requests
	plainBytes            atomic.Int64 // see PlainBytes
	wake, moved           wait.Signal
	answers               relayOutbox

	mu          sync.Mutex
	queue       *resend.Queue[relayCall]
	unsentBytes int
	timed       bool // Run checks the calls for their expiry without being woken
	// sending is set while a goroutine is in send, which owns the buffers frame and outgoing. sendAgain tells it of further calls.
	sending, sendAgain bool
	frame              []byte
	outgoing           []Relayed
}

// NewRelay connects to the bus. The caller must pass the messages on natsbus.Relay(o.Name, o.Lane.String()) to Serve.
func NewRelay(o RelayOptions) (r *Relay, err error) {
	r = &Relay{
		RelayOptions: o, answersTo: natsbus.Relay(o.Name, nuid.Next()), refusalsTo: nats.NewInbox() + ".", epoch: time.Now(),
		small: fair.NewPool(smallShare), large: fair.NewPool(fair.BurstBytes()), wake: wait.NewSignal(), moved: wait.NewSignal(),
		queue: resend.New[relayCall](o.Name, o.Timing),
	}
	if r.conn, err = o.Clients.Delegate(); err != nil {
		return nil, err
	}
	if r.replies, err = o.Clients.Service(); err != nil {
		return nil, err
	}
	r.answers = relayOutbox{conn: r.conn, wake: wait.NewSignal(), frames: map[string][]byte{}}
	for subject, handle := range map[string]nats.MsgHandler{r.answersTo: r.takeAnswers, r.refusalsTo + ">": r.takeRefusal} {
		sub, err := r.conn.Subscribe(subject, handle)
		if err == nil {
			err = sub.SetPendingLimits(-1, -1) // each attempt has at most one answer
		}
		if err != nil {
			return nil, fmt.Errorf("subscribing to %s: %w", subject, err)
		}
	}
	return r, r.conn.Flush()
}

func (r *Relay) now() int64 { return int64(time.Since(r.epoch)) + 1 }

// Follow sets the leader, which is empty if there is none, and its term.
func (r *Relay) Follow(leader string, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queue.Follow(r.now(), leader, term) {
		r.moved.Notify()
	}
}

// Take relays a request. Requests whose order matters must be taken on one goroutine.
func (r *Relay) Take(q RelayRequest) {
	now := r.now()
	c := newRelayCall(q, now, r.Node)
	if !r.admit(&c.Request) {
		r.fail(&c.Request, limits.ErrShare("writes"))
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue.Add(now, c)
	r.unsentBytes += len(q.Msg.Data) + relayCallBytes
	// A batch, which is not repeatable, has been gathered already.
	if leader, _ := r.queue.Leader(); leader == r.Name || r.unsentBytes >= frameBytes || !q.Op.Repeatable {
		r.send()
	}
	if !r.timed || r.queue.Backlogged() {
		r.wake.Notify()
	}
}

// Backlogged reports whether requests wait to be sent.
func (r *Relay) Backlogged() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.queue.Backlogged()
}

// EndWaits answers the requests that wait for locks or elections. It returns when they are answered, or when ctx ends. A node calls
// it before it stops. Anonymous clients go on waiting unless all is set: the leader can tell them directly.
//
// A client without a message id of its own could not find its place in the queue again, so the leader answers it as if its wait were
// over. The others are told to ask again, if the function waits reports that their request has a wait.
func (r *Relay) EndWaits(ctx context.Context, all bool, waits func(*wire.Operation, *RelayRecord) bool) {
	var interrupted []*relayCall
	wait.Until(ctx, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		answered := true
		for _, c := range r.queue.Unanswered() {
			switch q := &c.Request; {
			case !q.op.Waits || (!all && q.principal() == auth.Anonymous):
			case c.Waits:
				if answered = false; !q.waitEnded {
					q.waitEnded = true
					r.queue.SendAgain(r.now(), c)
					r.wake.Notify()
				}
			case waits(q.op, &q.record):
				r.queue.Abandon(c)
				interrupted = append(interrupted, q)
			}
		}
		return answered
	})
	for _, c := range interrupted {
		r.fail(c, lock.ErrMoved())
	}
	_ = r.replies.Flush() // fails only if the connection is closing
}

// PlainBytes returns the size of the unfinished writes from the bus that have no reply subject.
func (r *Relay) PlainBytes() int64 { return r.plainBytes.Load() }

// Calls are checked for their expiry every relayCheckOften during a failover or while some wait to be sent, and otherwise every
// relayCheckSeldom.
const (
	relayCheckOften  = resend.RetryPause / 2
	relayCheckSeldom = resend.Grace
)

// Run sends calls and answers, and ends the calls that have waited too long, until ctx ends.
func (r *Relay) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.answers.run(ctx) })
	var routes map[string]uint64
	var due <-chan time.Time // nil while no call is unanswered
	var interval time.Duration
	for {
		check := true
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
			check = due == nil
		case <-r.moved:
		case <-due:
		}
		if check {
			routes, interval = r.expire(routes)
		}
		r.mu.Lock()
		r.send()
		backlogged := r.queue.Backlogged()
		r.timed = backlogged || r.queue.InFlight() > 0 || !check
		switch {
		case !r.timed:
			routes, due = nil, nil
		case backlogged && interval != relayCheckOften:
			interval, due = relayCheckOften, time.After(relayCheckOften)
		case check:
			due = time.After(interval)
		}
		r.mu.Unlock()
	}
}

// expire fails the calls that have waited too long. It takes the routes that it returned last, and also returns the time until
// the next check.
func (r *Relay) expire(before map[string]uint64) (routes map[string]uint64, next time.Duration) {
	routes = r.Clients.RouteIDs()
	r.mu.Lock()
	now := r.now()
	for node, id := range before {
		if routes[node] != id {
			r.queue.Disconnected(now, node)
		}
	}
	ended, soon := r.queue.Expire(now, func(node string) bool { return routes[node] != 0 && r.Node.Reachable(node) })
	r.mu.Unlock()
	for _, e := range ended {
		r.finish(&e.Request, e.Verdict, nil)
	}
	if soon {
		return routes, relayCheckOften
	}
	return routes, relayCheckSeldom
}
