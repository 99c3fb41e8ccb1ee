// Package admission decides whether a node takes a request now, later or not at all, so that no sender
// can use up what others need. Every request takes one path, whether it comes from the bus, from another
// node, from a batch or from a service in this process. The steps are ordered by their cost:
//
//  1. Queue: large writes wait for each other.
//  2. Admit, before parsing: the sender's share of the memory for unanswered requests.
//  3. AdmitID and AdmitWait, once the request is permitted: its share of message ids, and of waiting requests.
//
// A Ticket records what a request holds, and Release gives all of it back. The server checks the user's rate
// limits and the disk space between these steps. Reads and polls charge the memory of their replies while
// they run, because it is not known in advance.
package admission

import (
	"context"
	"sync"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/lock"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// requestBytes is the overhead charged for each request.
	requestBytes = 2 << 10

	// A single sender can take writeBytesShare of the pool of writes, and readBytesShare of those of reads
	// and of batches. It can take reservedBytesShare of each pool that others cannot fill with bulk traffic.
	writeBytesShare    = 24 << 20
	readBytesShare     = 48 << 20
	reservedBytesShare = 4 << 20
)

// Control bounds the unanswered requests of one node. An admitted request is in one of its pools, which count bytes.
type Control struct {
	writes   *fair.Pool // whatever the leader answers
	reads    *fair.Pool
	batches  *fair.Pool // their parts are requests of their own
	waits    *fair.Pool // for a lock or for a change of its holder
	reserved *fair.Pool // renewals, releases, status and administration
	admin    *fair.Pool // root and Kvorum's services, once another pool has refused them

	penalties fair.Usage // of requests whose replies are delayed; they have left their pool
	ids       fair.Usage // of the window of message ids, while that is short of room
	bursts    *burstQueue
	order     writeOrder
}

// New returns a Control with empty pools. Queued writes advance only after Start.
func New() *Control {
	return &Control{
		writes: fair.NewPool(writeBytesShare), reads: fair.NewPool(readBytesShare), batches: fair.NewPool(readBytesShare),
		waits: fair.NewPoolOfSize(lock.WaitersMax * requestBytes), reserved: fair.NewPool(reservedBytesShare), admin: fair.NewPool(reservedBytesShare),
		bursts: newBurstQueue(fair.BurstBytes()), order: writeOrder{queues: map[string]*orderQueue{}},
	}
}

// Start starts goroutines in wg that run until ctx ends.
func (c *Control) Start(ctx context.Context, wg *sync.WaitGroup) {
	wg.Go(func() { c.bursts.run(ctx) })
	wg.Go(func() { c.ageIDs(ctx) })
}

// WriteBytes is what the writes in progress count.
func (c *Control) WriteBytes() int64 { return c.writes.Used() }

// Request is what is known of a request before it is parsed.
type Request struct {
	Op      *wire.Operation
	Body    []byte
	InBatch bool
}

// size is what a request counts in a pool.
func (r Request) size() int64 { return int64(len(r.Body) + requestBytes) }

// reserved reports whether a request may use the reserved pool, and so overtake its sender's
// writes. The parts of a batch keep their order.
func (r Request) reserved() bool {
	if r.Op.Name == "delete-range" { // etcd's clients release a lock by deleting its key, which then ends the body
		_, _, releases := lock.Contender(r.Body)
		return releases && !r.InBatch
	}
	return r.Op.Reserved && !r.InBatch
}

// Ticket is what one request holds. It belongs to the goroutine that has the request, and must not be copied once it is used.
type Ticket struct {
	control  *Control
	sender   fair.Sender
	pool     *fair.Pool // nil: none
	bytes    int64      // of pool
	own      int64      // what its sender held of pool, including bytes
	priority replica.Priority

	largeBytes   int64  // what it counts among the large writes in progress
	penaltyBytes int64  // what counts against its sender while its reply is delayed; 0 without a penalty
	chargesID    bool   // its reply counts toward its sender's share of message ids
	place        *place // among its sender's writes, if it or an earlier one is delayed
}

// Ticket returns a ticket that holds nothing, and has no sender yet.
func (c *Control) Ticket() Ticket { return Ticket{control: c} }

// Sender returns whose share the request takes.
func (t *Ticket) Sender() fair.Sender { return t.sender }

// SetSender names the sender. The ticket leaves the pool that it was in for another.
func (t *Ticket) SetSender(sender fair.Sender) {
	t.leave()
	t.sender = sender
}

// Priority returns how the request is scheduled. It is lower the more its sender has in progress.
func (t *Ticket) Priority() replica.Priority { return t.priority }

// Admit fails if the sender has more than its share in progress. privileged reports whether that
// is root or one of Kvorum's services.
func (t *Ticket) Admit(r Request, privileged func() bool) error {
	c, size := t.control, r.size()
	if r.reserved() && t.take(c.reserved, size) {
		// The rest of a sender's share is for its renewals.
		if t.own <= fair.Busy*requestBytes || r.Op.Name == "lease-keepalive" {
			t.priority = replica.Urgent
			return nil
		}
		t.leave()
	}
	pool, what := c.reads, "reads"
	switch {
	case r.Op.Name == "batch" || r.Op.Name == "batch-leader":
		pool, what = c.batches, "batches"
	case r.Op.Leader:
		pool, what = c.writes, "writes"
	}
	if !t.overPenalty(r.Op) && t.take(pool, size) {
		return nil
	}
	if size <= fair.Busy*requestBytes && privileged() && t.take(c.admin, size) {
		return nil
	}
	return ErrShare(what)
}

// AdmitWait moves a request that may wait for a lock or an election to a pool of its own, so that
// it does not hold up writes for minutes.
func (t *Ticket) AdmitWait(bodyBytes int) error {
	if !t.take(t.control.waits, int64(max(bodyBytes, requestBytes))) {
		return ErrShare("waits for locks and elections")
	}
	return nil
}

// Release gives back all that the request holds, and lets the writes behind it continue. It must be called once.
func (t *Ticket) Release() {
	t.leave()
	t.control.bursts.end(t)
	t.control.order.release(t, nil)
}

// ErrShare is the error for a sender that has too many requests of some kind in progress.
func ErrShare(what string) error {
	return api.Errorf(api.KindOverloaded, "this user or connection has used its share of the %s in progress on this node: wait for their replies, then try again", what)
}

// take moves the request into a pool, unless its sender's share there is used up.
func (t *Ticket) take(pool *fair.Pool, bytes int64) bool {
	own, ok := pool.Take(t.sender, bytes)
	if !ok {
		return false
	}
	t.leave()
	t.pool, t.bytes = pool, bytes
	t.own, t.priority = own, replica.Bulk
	if own <= max(fair.Busy*requestBytes, bytes) {
		t.priority = replica.Light
	}
	return true
}

// leave takes the request out of its pool.
func (t *Ticket) leave() {
	if t.pool != nil {
		t.pool.Add(t.sender, -t.bytes)
		t.pool = nil
	}
}
