package server

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/replica"
)

// writeOrder keeps a sender's writes in the order of their arrival while one of them is delayed.
// Most writes are proposed by the goroutine that receives them, which keeps that order. But a few
// need a linearizable read first, such as one that a permission in a newer state may allow. The
// sender's later writes are then proposed after it.
type writeOrder struct {
	// senders is len(queues), so that other writes need no lock.
	senders atomic.Int64

	mu     sync.Mutex
	queues map[string]*orderQueue // by the sender's name
}

// orderQueue has a sender's writes from the first delayed one on.
type orderQueue struct {
	sender string
	places []*place
	// advancing is set while a goroutine proposes the writes at the head.
	advancing bool
}

// place is a write in an orderQueue. writeOrder.mu guards it.
type place struct {
	queue *orderQueue
	// ready is set once the write is to be proposed, or has been answered. propose is nil in that case.
	ready   bool
	propose func()
}

// delay must be called before a write continues on another goroutine.
func (o *writeOrder) delay(r *request) {
	if !r.keepsOrder() || r.place != nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.queues[r.sender.Name]
	if q == nil {
		if o.queues == nil {
			o.queues = map[string]*orderQueue{}
		}
		q = &orderQueue{sender: r.sender.Name}
		o.queues[q.sender] = q
		o.senders.Add(1)
	}
	r.place = &place{queue: q}
	q.places = append(q.places, r.place)
}

// inTurn calls propose once the sender's earlier writes have been proposed or answered.
func (o *writeOrder) inTurn(r *request, propose func()) {
	if o.senders.Load() == 0 || !r.keepsOrder() {
		propose()
		return
	}
	o.delay(r)
	o.release(r, propose)
}

// release lets the writes behind a delayed one continue, after propose unless that is nil. Only the
// first call for a request has an effect.
func (o *writeOrder) release(r *request, propose func()) {
	if r.place == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.place.ready {
		return
	}
	r.place.ready, r.place.propose = true, propose
	q := r.place.queue
	if q.advancing {
		return
	}
	q.advancing = true
	for len(q.places) > 0 && q.places[0].ready {
		next := q.places[0].propose
		q.places = q.places[1:]
		if next != nil {
			o.mu.Unlock() // a refused proposal is answered at once, which calls release
			next()
			o.mu.Lock()
		}
	}
	q.advancing = false
	if len(q.places) == 0 {
		delete(o.queues, q.sender)
		o.senders.Add(-1)
	}
}

// keepsOrder reports whether the request is a write that no later one of its sender may overtake.
func (r *request) keepsOrder() bool {
	return r.Parsed.Operation.Ordered && r.Parsed.Command != nil && r.Priority() != replica.Urgent
}

// waitsForLeader reports whether a node that does not lead may hold the write, or pass it on. A later
// write can overtake it then, so a client can ask for no_leader instead.
func (r *request) waitsForLeader() bool {
	return !slices.Contains(r.Msg.Header[api.HeaderOrdered], "true")
}
