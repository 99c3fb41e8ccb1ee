package wait

import (
	"context"
	"sync"
)

// Queue passes items from any goroutine to one consumer, which takes all waiting items at once. It has no limit, so its producers
// must bound it.
type Queue[T any] struct {
	mu    sync.Mutex
	items []T
	wake  Signal
}

// NewQueue returns an empty queue.
func NewQueue[T any]() *Queue[T] { return &Queue[T]{wake: NewSignal()} }

// Put appends an item. It never blocks.
func (q *Queue[T]) Put(it T) {
	q.mu.Lock()
	q.items = append(q.items, it)
	q.mu.Unlock()
	q.wake.Notify()
}

// Take waits for items, and returns all of them. It returns nil when ctx ends.
func (q *Queue[T]) Take(ctx context.Context) []T {
	for {
		q.mu.Lock()
		items := q.items
		q.items = nil
		q.mu.Unlock()
		if len(items) > 0 {
			return items
		}
		select {
		case <-ctx.Done():
			return nil
		case <-q.wake:
		}
	}
}
