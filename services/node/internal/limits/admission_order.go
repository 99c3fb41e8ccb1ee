package limits

import (
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// writeOrder keeps a sender's writes in the order of their arrival while one of them is delayed. Most writes are proposed by the
// goroutine that receives them, which preserves that order. A few writes need a linearizable read first, for example a write that
// this node would deny but a newer state may permit. The sender's later writes are then proposed only after the delayed write.
type writeOrder struct {
	// senders is len(queues). While it is 0, writes need not take the mutex.
	senders atomic.Int64

	mu     sync.Mutex
	queues map[string]*orderQueue // by the sender's name
}

// orderQueue holds a sender's first delayed write and all its later writes, in the order of their arrival.
type orderQueue struct {
	sender string
	places []*orderPlace
	// advancing is set while a goroutine is proposing the ready writes at the front of places.
	advancing bool
}

// orderPlace is a write in an orderQueue. writeOrder.mu guards it.
type orderPlace struct {
	queue *orderQueue
	// ready is set once the write can be proposed, or has been answered without a proposal. In the latter case, propose is nil.
	ready   bool
	propose func()
}

// Delay reserves a write's place in the order of its sender's writes. It must be called before the write continues on another
// goroutine.
func (t *Ticket) Delay() {
	if t.priority == replica.Urgent || t.place != nil {
		return
	}
	o := &t.control.order
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.queues[t.sender.Name]
	if q == nil {
		q = &orderQueue{sender: t.sender.Name}
		o.queues[q.sender] = q
		o.senders.Add(1)
	}
	t.place = &orderPlace{queue: q}
	q.places = append(q.places, t.place)
}

// InTurn calls propose once the sender's earlier writes have been proposed or answered. An urgent write overtakes them.
func (t *Ticket) InTurn(propose func()) {
	o := &t.control.order
	if o.senders.Load() == 0 || t.priority == replica.Urgent {
		propose()
		return
	}
	t.Delay()
	o.release(t, propose)
}

// release marks a delayed write as ready, and then proposes all ready writes at the head of its queue, in order. propose is nil
// if the write has been answered instead. Only the first call for a request has an effect.
func (o *writeOrder) release(t *Ticket, propose func()) {
	if t.place == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if t.place.ready {
		return
	}
	t.place.ready, t.place.propose = true, propose
	q := t.place.queue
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
