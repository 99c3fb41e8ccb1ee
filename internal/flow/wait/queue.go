package wait

import (
	"context"
	"sync"
)

// Queue hands items from any goroutine to one, all that wait at once. What it
// holds is bounded by those who fill it.
type Queue[T any] struct {
	mu    sync.Mutex
	items []T
	wake  Signal
}

// NewQueue returns an empty queue.
func NewQueue[T any]() *Queue[T] { return &Queue[T]{wake: NewSignal()} }

// Put never blocks.
func (q *Queue[T]) Put(it T) {
	q.mu.Lock()
	q.items = append(q.items, it)
	q.mu.Unlock()
	q.wake.Notify()
}

// Take waits for items; nil when ctx has ended.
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
