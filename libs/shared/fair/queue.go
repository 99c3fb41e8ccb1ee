package fair

import (
	"context"
	"slices"
	"sync"
)

// Queue serves senders round-robin, and serves each sender's items in FIFO order. The zero value is empty. It is not safe for
// concurrent use, and its owner must limit its length.
type Queue[T any] struct {
	items map[uint64][]T // by Sender.ID
	order []uint64       // the IDs of the senders that have items, in round-robin order
	len   int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return q.len }

// Of returns the number of a sender's items.
func (q *Queue[T]) Of(s Sender) int { return len(q.items[s.ID]) }

// Ahead estimates how many items would be served before a sender's next one.
func (q *Queue[T]) Ahead(s Sender) int { return min(q.len, (q.Of(s)+1)*len(q.order)) }

// Push appends an item to those of its sender.
func (q *Queue[T]) Push(s Sender, item T) {
	if q.items == nil {
		q.items = map[uint64][]T{}
	}
	if len(q.items[s.ID]) == 0 {
		q.order = append(q.order, s.ID)
	}
	q.items[s.ID] = append(q.items[s.ID], item)
	q.len++
}

// Pop removes the next item. The queue must not be empty.
func (q *Queue[T]) Pop() T { return q.PopOf(Sender{ID: q.order[0]}) }

// Peek returns the next item. The queue must not be empty.
func (q *Queue[T]) Peek() T { return q.items[q.order[0]][0] }

// PopOf removes the first item of a sender, which must have an item. The round-robin order advances by one step, even if another
// sender was next.
func (q *Queue[T]) PopOf(s Sender) T {
	items, turn := q.items[s.ID], q.order[0]
	item := items[0]
	clear(items[:1])
	q.order, q.len = append(q.order[1:], turn), q.len-1
	if len(items) > 1 {
		q.items[s.ID] = items[1:]
		return item
	}
	delete(q.items, s.ID)
	i := len(q.order) - 1
	if s.ID != turn {
		i = slices.Index(q.order, s.ID)
	}
	q.order = slices.Delete(q.order, i, i+1)
	return item
}

// Semaphore limits concurrency, and admits waiting senders round-robin. Its owner must limit the number of waiting calls.
type Semaphore struct {
	mu      sync.Mutex
	free    int
	waiting Queue[*waiter]
}

type waiter struct {
	admitted chan struct{}
	settled  bool // the waiter was admitted or has given up
}

// NewSemaphore returns a semaphore with n slots.
func NewSemaphore(n int) *Semaphore { return &Semaphore{free: n} }

// Acquire waits for a slot. It returns false if ctx ends first.
func (m *Semaphore) Acquire(ctx context.Context, s Sender) bool {
	m.mu.Lock()
	if m.free > 0 {
		m.free--
		m.mu.Unlock()
		return true
	}
	w := &waiter{admitted: make(chan struct{})}
	m.waiting.Push(s, w)
	m.mu.Unlock()
	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	admitted := w.settled
	w.settled = true
	return admitted
}

// Release frees a slot.
func (m *Semaphore) Release() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.waiting.Len() > 0 {
		if w := m.waiting.Pop(); !w.settled {
			w.settled = true
			close(w.admitted)
			return
		}
	}
	m.free++
}
