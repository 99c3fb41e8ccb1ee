package localroute

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// behindBytes is the amount of unread input on the route from which the handler counts as not keeping up.
	behindBytes = 32 << 10
	// messageBytes is the overhead that is charged for a waiting request.
	messageBytes = 256
	// newSendersPerSecond bounds how many new connections per second get a queue of their own from their first request on. Such a
	// queue keeps the first request in order with the connection's later requests. Beyond this rate, the first requests of new
	// connections share one queue: see fair.Sender.New.
	newSendersPerSecond = 1000
)

// QueueBytes returns the size of the request queue, as flow control uses it to decide when to pause publishers. Where memory is
// scarce, the result is less than backlogMax, the amount that one sender may queue. Publishers are then paused earlier, but no
// request is refused earlier.
func QueueBytes() int64 { return min(max(fair.BurstBytes(), backlogMax/4), backlogMax) }

// Refuser is a Handler that also answers requests that are not queued because their sender has used up its share of the queue.
// Refuse must be much cheaper than Message, and may run concurrently with Message.
type Refuser interface{ Refuse(*Msg) }

// Orderer is a Handler that needs writes to stay in order. The sender of an anonymous write without a reply subject cannot be
// identified. So such a write is kept in order with all anonymous writes to the same target, as returned by Written.
type Orderer interface {
	// Written returns the target of a write, and the empty string for other messages.
	Written(*Msg) string
}

// queued is a message that waits for the handler.
type queued struct {
	Msg
	target  string        // the target of an anonymous write: see Orderer
	arrival *list.Element // its place in input.arrivals
}

// input passes messages to the handler on the reading goroutine, as long as the handler keeps up. Otherwise it queues the
// messages by sender, and keeps reading from the route. The handler then serves the senders round-robin, which is fairer than the
// server's single queue for all clients.
type input struct {
	Handler
	user   func(account string) string // see Config.User
	behind func() bool
	start  func(func()) // runs a goroutine
	shares *fair.Pool

	onPlain    func(account string) // see Config.OnPlain
	plainBytes atomic.Int64         // the size of the queued messages without a reply subject

	// Owned by the reading goroutine.
	newSenders int
	newSince   time.Time

	mu              sync.Mutex
	waiting         fair.Queue[*queued]
	arrivals        list.List      // the messages in waiting, the oldest first
	plainWrites     map[string]int // the number of queued writes without a reply subject, by target
	serving, closed bool
}

func (m *Msg) size() int64 {
	return int64(messageBytes + len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Data))
}

// Message implements Handler.
func (in *input) Message(m *Msg) {
	in.identify(m)
	if m.Reply == "" && in.onPlain != nil {
		in.onPlain(m.Account)
	}
	in.mu.Lock()
	serving := in.serving
	in.mu.Unlock()
	if !serving && !in.behind() {
		in.Handler.Message(m)
		return
	}
	if _, ok := in.shares.Take(m.Sender, m.size()); !ok {
		if h, ok := in.Handler.(Refuser); ok {
			h.Refuse(m)
		}
		return
	}
	if m.Reply == "" {
		in.plainBytes.Add(m.size())
	}
	kept := &queued{Msg: *m}
	if h, ok := in.Handler.(Orderer); ok && in.user(m.Account) == "" { // all writes of a user have the same sender, and so stay in order
		kept.target = h.Written(m)
	}
	if !m.owned {
		kept.Header, kept.Data = slices.Clone(m.Header), slices.Clone(m.Data)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.waiting.Push(m.Sender, kept)
	kept.arrival = in.arrivals.PushBack(kept)
	in.countPlainWrite(kept, 1)
	if !in.serving {
		in.serving = true
		in.start(in.serve)
	}
}

func (in *input) identify(m *Msg) {
	m.Sender = fair.Identify(in.user(m.Account), nil, m.Reply)
	if !m.Sender.New() {
		return
	}
	if now := time.Now(); now.Sub(in.newSince) > time.Second {
		in.newSenders, in.newSince = 0, now
	}
	in.newSenders++
	if in.newSenders <= newSendersPerSecond {
		m.Sender = fair.Named(m.Sender.Name)
	}
}

func (in *input) serve() {
	for m := in.next(); m != nil; m = in.next() {
		in.Handler.Message(m)
		in.shares.Add(m.Sender, -m.size())
		if m.Reply == "" {
			in.plainBytes.Add(-m.size())
		}
	}
}

func (in *input) next() *Msg {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.serving = in.waiting.Len() > 0 && !in.closed
	if !in.serving {
		return nil
	}
	m := in.waiting.Peek()
	if in.plainWrites[m.target] > 0 { // a write without a reply subject to this target is queued: keep the order of arrival
		m = in.arrivals.Front().Value.(*queued)
	}
	in.waiting.PopOf(m.Sender)
	in.arrivals.Remove(m.arrival)
	in.countPlainWrite(m, -1)
	return &m.Msg
}

func (in *input) countPlainWrite(m *queued, delta int) {
	if m.target == "" || m.Reply != "" {
		return
	}
	if in.plainWrites == nil {
		in.plainWrites = map[string]int{}
	}
	in.plainWrites[m.target] += delta
	if in.plainWrites[m.target] == 0 {
		delete(in.plainWrites, m.target)
	}
}

// close stops the delivery of the queued messages.
func (in *input) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
}

// queuedReply is an encoded reply that waits to be sent. Waiting replies are sent round-robin among the senders of their
// requests.
type queuedReply struct {
	encoded []byte
	sender  fair.Sender
	shares  *fair.Pool
}

func (q queuedReply) size() int64 { return int64(len(q.encoded) + messageBytes/4) }

// queueReply adds a reply to the queue of the request's sender. It reports false if that sender's share of the queue is used up.
// The caller holds r.mu.
func (r *Route) queueReply(m *Outgoing) bool {
	q := queuedReply{sender: m.Sender, shares: r.largeReplies}
	if len(m.Data) <= smallBytes {
		q.shares = r.smallReplies
	}
	q.encoded = m.append(make([]byte, 0, 64+len(m.Account)+len(m.Inbox)+len(m.Header)+len(m.Data)), r.cfg.DefaultAccount)
	_, ok := q.shares.Take(q.sender, q.size())
	if ok {
		r.replies.Push(q.sender, q)
	}
	return ok
}

// takeReplies appends the next queued replies to out. A large reply is returned separately, to avoid copying it. The caller holds
// r.mu.
func (r *Route) takeReplies(out []byte) (small, large []byte) {
	for end := len(out) + bufferBytes; r.replies.Len() > 0 && len(out) < end; {
		q := r.replies.Pop()
		q.shares.Add(q.sender, -q.size())
		if len(q.encoded) > bufferBytes {
			return out, q.encoded
		}
		out = append(out, q.encoded...)
	}
	return out, nil
}
