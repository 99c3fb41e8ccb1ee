// Package relay passes the requests of a follower's clients to the leader, and sends them again to the next leader if that one
// fails. So a client needs no retries of its own while its node is running. Package resend has the rules, and
// docs/internals/decisions/0050-the-relay.md the reasons.
//
// A relay keeps small requests, and gives a kept write a message id if it has none. Of any other request, it does not keep
// the body. Concurrent requests share a message, and so do their answers (frame.go).
//
// A relay checks nothing but its own memory. The leader gets each request with its subject, reply subject and headers, and serves
// it as if it had come by itself (serve.go). Only nodes can publish or subscribe on the subjects of relays.
//
// A node has one Relay for each wire.Lane, with its own connection and memory.
package relay

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/admission"
	"github.com/kvorum/kvorum/services/node/wire"
)

var (
	errUnknown  = api.Errorf(api.KindTimeout, "the leader failed before it answered, so the request may have taken effect")
	errStopping = api.Errorf(api.KindNoLeader, "this node is stopping, and has not passed the write to the leader: try again")
)

// Node is what a Relay needs from its node. The methods must not block.
type Node interface {
	// ServeRelayed serves requests from a relay, which may be this node's, in their order.
	ServeRelayed([]Relayed)
	// Refusal returns the reply to a request that fails in the relay, and records that failure. It does not read q.Data.
	Refusal(op *wire.Operation, q *Record, took time.Duration, err error) *nats.Msg
	// Reachable reports whether another member responds.
	Reachable(name string) bool
}

// Options are the settings of a Relay.
type Options struct {
	Name    string // of this node
	Lane    wire.Lane
	Timing  timing.Scale
	Clients *natsbus.ClientBus
	Node    Node
}

// Relay is safe for concurrent use.
type Relay struct {
	Options
	conn    *nats.Conn // for messages between relays
	replies *nats.Conn // for replies to clients, whose subjects must not pose as those of relays or principals
	// The leader sends its answers to answersTo. If a whole frame is refused, the error arrives below refusalsTo.
	answersTo, refusalsTo string
	epoch                 time.Time
	unanswered, kept      *fair.Pool
	wake, moved           wait.Signal
	answers               outbox

	// sending is held while calls are taken from queue and passed on, which keeps their order. It is locked before mu.
	sending sync.Mutex
	frame   []byte // a buffer, guarded by sending

	mu          sync.Mutex
	queue       *resend.Queue[call]
	unsentBytes int
	inSend      bool          // calls have left queue, and may not have been passed on yet
	latency     time.Duration // a moving average of the time until a call is answered
	stopped     bool
	refuses     bool // see Stop
}

// New connects to the bus. The caller must pass the messages on natsbus.Relay(o.Name, o.Lane.String()) to Serve.
func New(o Options) (r *Relay, err error) {
	r = &Relay{
		Options: o, answersTo: natsbus.Relay(o.Name, nuid.Next()), refusalsTo: nats.NewInbox() + ".", epoch: time.Now(),
		unanswered: fair.NewPool(unansweredShare), kept: fair.NewPool(keptShare), wake: wait.NewSignal(), moved: wait.NewSignal(),
		queue: resend.New[call](o.Name, o.Timing),
	}
	if r.conn, err = o.Clients.Delegate(); err != nil {
		return nil, err
	}
	if r.replies, err = o.Clients.Service(); err != nil {
		return nil, err
	}
	r.answers = outbox{conn: r.conn, wake: wait.NewSignal(), frames: map[string][]byte{}}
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

// Take relays a request. It returns false if the caller must serve the request itself, as the leader does. request is called
// otherwise. Requests whose order matters must be taken on one goroutine.
func (r *Relay) Take(op *wire.Operation, m *nats.Msg, request func() Request) bool {
	r.mu.Lock()
	leader, behind, stopped, refuses := r.queue.Leader(), r.inSend || r.queue.Unsent() > 0, r.stopped, r.refuses
	r.mu.Unlock()
	switch {
	case refuses && m.Reply != "":
		r.reply(m.Reply, r.Node.Refusal(op, recordOf(m), 0, errStopping))
		return true
	case stopped || leader == r.Name:
		if behind {
			r.send()
		}
		return false
	}
	now := r.now()
	c := r.admit(request(), now)
	if c == nil {
		r.reply(m.Reply, r.Node.Refusal(op, recordOf(m), 0, admission.ErrShare("writes")))
		return true
	}
	r.mu.Lock()
	refuses = r.refuses && m.Reply != ""
	if !refuses {
		r.queue.Add(now, c)
		r.unsentBytes += len(m.Data) + callBytes
	}
	// A batch has been gathered already, and a stopped relay may have no goroutine.
	due := r.unsentBytes >= frameBytes || !op.Repeatable || r.stopped
	r.mu.Unlock()
	if refuses {
		r.fail(&c.Request, errStopping)
	} else if due {
		r.send()
	}
	r.wake.Notify()
	return true
}

// Stop sends the calls that wait, and makes Take return false from then on. Answers are still passed on, until the bus closes.
//
// The caller then has the NATS server send its clients' requests straight to the leader. Those could overtake the writes that are
// on their way to this relay, so on a follower, Take refuses such writes.
func (r *Relay) Stop() error {
	r.mu.Lock()
	leader := r.queue.Leader()
	r.stopped, r.refuses = true, r.Lane == wire.LaneOrdered && leader != "" && leader != r.Name
	r.mu.Unlock()
	r.send()
	return r.conn.Flush()
}

// Run sends calls and answers, and ends the calls that have waited too long, until ctx ends.
func (r *Relay) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.answers.run(ctx) })
	var routes map[string]uint64
	var due <-chan time.Time // nil while no call is unanswered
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
			var next time.Duration
			routes, next = r.expire(routes)
			if due = time.After(next); r.unanswered.Used() == 0 {
				routes, due = nil, nil
			}
		}
		r.send()
		time.Sleep(r.gatherTime())
	}
}

// Calls are checked for their expiry every checkOften during a failover, and otherwise every checkSeldom.
const (
	checkOften  = 25 * time.Millisecond
	checkSeldom = resend.Grace
)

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
		return routes, checkOften
	}
	return routes, checkSeldom
}

// finish sends a client the verdict on its call. answer is the leader's, if there is one.
func (r *Relay) finish(c *call, verdict resend.Verdict, answer *nats.Msg) {
	switch verdict {
	case resend.Pending:
	case resend.NoLeader:
		r.fail(c, member.ErrNoLeader("request"))
	case resend.Unknown:
		r.fail(c, errUnknown)
	case resend.WithoutResults:
		r.finish(c, resend.Answer, c.omitted)
	case resend.Answer:
		r.release(c)
		r.passOn(c.record.Reply, c.record.AddedID != "", answer)
	}
}

// passOn sends a client the leader's answer. A client that has sent no message id does not learn that its request was repeated.
func (r *Relay) passOn(subject string, addedID bool, answer *nats.Msg) {
	if addedID {
		delete(answer.Header, api.HeaderDuplicate)
	}
	r.reply(subject, answer)
}

func (r *Relay) fail(c *call, err error) {
	r.release(c)
	r.reply(c.record.Reply, r.Node.Refusal(c.op, c.record, time.Duration(r.now()-c.arrived), err))
}

func (r *Relay) reply(subject string, m *nats.Msg) {
	if m.Subject = subject; subject == "" {
		return
	}
	if len(m.Data) > fair.LargeBytes {
		r.Clients.NotifyLargeReply()
	}
	_ = r.replies.PublishMsg(m) // fails only if the connection is closing
}
