package raftnode

import (
	"sync"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// Scheduled is implemented by the Reader of a client's request. All other reads are the node's own, and have the priority Urgent.
type Scheduled interface {
	Sender() fair.Sender
	Priority() replica.Priority
}

func priorityOf(tag any) replica.Priority {
	if s, ok := tag.(Scheduled); ok {
		return s.Priority()
	}
	return replica.Urgent
}

// scans holds the expensive reads that wait for a worker, and serves their senders round-robin.
type scans struct {
	ready chan struct{} // holds one element for each read in queue
	mu    sync.Mutex
	queue fair.Queue[BudgetedReader]
}

func newScans() *scans {
	return &scans{ready: make(chan struct{}, expensiveQueueShare+expensiveQueueShare/3+1)}
}

// push queues a read. It returns false if the sender's share of the queue is used up, or if the read would not start before its
// deadline, given that each read ahead of it takes pace nanoseconds.
func (s *scans) push(r BudgetedReader, pace int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sender := r.Sender()
	if !fair.WithinShare(int64(s.queue.Of(sender)+1), int64(cap(s.ready)-s.queue.Len()-1)) ||
		int64(s.queue.Ahead(sender))*pace/expensiveReaders > int64(r.Left()) {
		return false
	}
	s.queue.Push(sender, r)
	s.ready <- struct{}{}
	return true
}

// pop removes the next read from the queue. The caller must first receive from s.ready.
func (s *scans) pop() BudgetedReader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queue.Pop()
}
