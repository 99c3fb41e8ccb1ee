package routing

import (
	"fmt"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
)

// largeBytes is the size above which refusing a message takes less time than receiving it. A full writeQueue refuses larger
// messages with an error, and silently drops smaller ones.
const largeBytes = 8 << 10

var errBacklogFull = api.Errorf(api.KindOverloaded, "this node has received too many writes at once: wait for their replies, then try again")

// writeQueue handles the messages of several subscriptions of one connection in the order of their arrival. If each subscription
// had its own handler, each would have its own goroutine, and a client's delete could overtake its put.
type writeQueue struct {
	// arrived is the channel to which all the subscriptions deliver. nats.go bounds a channel only by its capacity, not by bytes.
	// So before handling each message, run moves everything from arrived to backlog, whose bytes are bounded.
	arrived chan *nats.Msg
	// handlers has the nats.MsgHandler of each subject that is subscribed to, wildcards included.
	handlers sync.Map

	// Owned by run.
	backlog []*nats.Msg
	bytes   int
}

func newWriteQueue() *writeQueue {
	return &writeQueue{arrived: make(chan *nats.Msg, subscriptionPendingMessages)}
}

// subscribe adds a subscription to the queue. All subscriptions to one subject have the same handler.
func (q *writeQueue) subscribe(nc *nats.Conn, subject, group string, h nats.MsgHandler) (*nats.Subscription, error) {
	q.handlers.Store(subject, natsbus.WithValidReply(h))
	sub, err := nc.ChanQueueSubscribe(subject, group, q.arrived)
	if err != nil {
		return nil, fmt.Errorf("subscribing to %s: %w", subject, err)
	}
	return sub, nil
}

// run handles messages until done is closed.
func (q *writeQueue) run(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case m := <-q.arrived:
			q.add(m)
		}
		for len(q.backlog) > 0 {
			for range len(q.arrived) {
				q.add(<-q.arrived)
			}
			q.handleNext()
		}
	}
}

// add appends a message to the backlog. If the backlog is full, add refuses a large message with an error, and drops a small
// message, as nats.go does for a subscription. Small messages can arrive faster than they can be refused, so refusing them would
// leave no time to handle the backlog.
func (q *writeQueue) add(m *nats.Msg) {
	switch {
	case len(q.backlog) < subscriptionPendingMessages && q.bytes+m.Size() <= subscriptionPendingBytes:
		q.backlog = append(q.backlog, m)
		q.bytes += m.Size()
	case m.Size() > largeBytes && natsbus.CheckReply(m.Reply) == nil:
		RespondError(m, errBacklogFull)
	}
}

func (q *writeQueue) handleNext() {
	m := q.backlog[0]
	q.backlog[0] = nil
	q.backlog = q.backlog[1:]
	q.bytes -= m.Size()
	handler, _ := q.handlers.Load(m.Sub.Subject)
	handler.(nats.MsgHandler)(m)
}
