package limits

import (
	"context"
	"sync"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// requestBytes is the overhead charged for each request.
	requestBytes = 2 << 10

	// These are the bytes that a single sender can take of each pool of Admission. writeBytesShare applies to the pool of writes,
	// and readBytesShare to the pools of reads and of batches. reservedBytesShare applies to the pools reserved and admin, which
	// bulk traffic cannot fill.
	writeBytesShare    = 24 << 20
	readBytesShare     = 48 << 20
	reservedBytesShare = 4 << 20
)

// Admission bounds the unanswered requests of one node. An admitted request is in one of its pools, which count bytes.
type Admission struct {
	writes   *fair.Pool // all requests that the leader answers
	reads    *fair.Pool
	batches  *fair.Pool // each part of a batch is also admitted as a request of its own
	waits    *fair.Pool // requests that wait for a lock or for a change of its holder
	reserved *fair.Pool // lease renewals, lock releases, status and administration
	admin    *fair.Pool // small requests of root and Kvorum's services that another pool has refused

	penalties fair.Usage // bytes of requests whose replies are delayed: see admission_penalty.go
	ids       fair.Usage // each sender's usage of the memory for message ids, while that memory is filling up
	bursts    *burstQueue
	order     writeOrder
}

// NewAdmission returns an Admission with empty pools. Queued writes advance only after Start.
func NewAdmission() *Admission {
	return &Admission{
		writes: fair.NewPool(writeBytesShare), reads: fair.NewPool(readBytesShare), batches: fair.NewPool(readBytesShare),
		waits: fair.NewPoolOfSize(lock.WaitersMax * requestBytes), reserved: fair.NewPool(reservedBytesShare), admin: fair.NewPool(reservedBytesShare),
		bursts: newBurstQueue(fair.BurstBytes()), order: writeOrder{queues: map[string]*orderQueue{}},
	}
}

// Start starts goroutines in wg that run until ctx ends.
func (c *Admission) Start(ctx context.Context, wg *sync.WaitGroup) {
	wg.Go(func() { c.bursts.run(ctx) })
	wg.Go(func() { c.ageIDs(ctx) })
}

// WriteBytes returns the bytes that the writes in progress hold in their pool.
func (c *Admission) WriteBytes() int64 { return c.writes.Used() }

// Request is what is known of a request before it is parsed.
type Request struct {
	Op      *wire.Operation
	Body    []byte
	InBatch bool
}

// Size returns the bytes that a request is charged in a pool.
func (r Request) Size() int64 { return int64(len(r.Body) + requestBytes) }

// Reserved reports whether a request may use the reserved pool, and so overtake its sender's
// writes. The parts of a batch keep their order.
func (r Request) Reserved() bool {
	// etcd's clients release a lock by deleting its key, which is then the last field of the body.
	if r.Op.Name == "delete-range" {
		_, _, releases := lock.Contender(r.Body)
		return releases && !r.InBatch
	}
	return r.Op.Reserved && !r.InBatch
}

// Ticket records the resources that one request holds. It belongs to the goroutine that is handling the request, and must not be
// copied once it is used.
type Ticket struct {
	control  *Admission
	sender   fair.Sender
	pool     *fair.Pool // nil if the request is in no pool
	bytes    int64      // the bytes that the request holds of pool
	own      int64      // the bytes that the sender held of pool at admission, including this request
	priority replica.Priority

	largeBytes   int64       // the request's part of burstQueue.active
	penaltyBytes int64       // the bytes charged to the sender while the reply is delayed; 0 without a penalty
	chargesID    bool        // whether the reply counts toward the sender's share of message ids
	place        *orderPlace // the entry in writeOrder, if this or an earlier write is delayed
}

// Ticket returns a ticket that holds nothing, and has no sender yet.
func (c *Admission) Ticket() Ticket { return Ticket{control: c} }

// Sender returns the sender whose share the request takes.
func (t *Ticket) Sender() fair.Sender { return t.sender }

// SetSender sets the request's sender. It first releases what the ticket holds in a pool for the previous sender.
func (t *Ticket) SetSender(sender fair.Sender) {
	t.leave()
	t.sender = sender
}

// Priority returns the priority with which the request is scheduled. A sender with many bytes in progress gets a lower priority.
func (t *Ticket) Priority() replica.Priority { return t.priority }

// Admit puts the request into a pool, and fails if its sender's share of that pool is used up. privileged reports whether the
// sender is root or one of Kvorum's services, whose small requests may then use the admin pool.
func (t *Ticket) Admit(r Request, privileged func() bool) error {
	c, size := t.control, r.Size()
	if r.Reserved() && t.take(c.reserved, size) {
		// Beyond fair.Busy requests, a sender's share of the reserved pool is kept for its lease renewals.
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

// AdmitWait moves a request that may wait for a lock or an election to the pool of waiting requests. Otherwise the request could
// take up room in the pool of writes for minutes.
func (t *Ticket) AdmitWait(bodyBytes int) error {
	if !t.take(t.control.waits, int64(max(bodyBytes, requestBytes))) {
		return ErrShare("waits for locks and elections")
	}
	return nil
}

// Release gives back all resources that the request holds, and lets the writes that wait behind the request continue. It must be
// called once.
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
