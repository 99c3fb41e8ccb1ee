package raftnode

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
)

// readers serve reads from published states, several at a time. Expensive ones, which
// look at many keys, have workers of their own, so that no other waits for them.
// Which they are shows only when they have begun. So have those of each priority.
type readers struct {
	cheap     [replica.Urgent + 1]chan readBatch // by priority
	expensive *scans
	lanes     chan chan readBatch // one for each worker of cheap reads
	current   func() *mvcc.Published
	clock     func() int64
	pace      atomic.Int64 // nanoseconds that expensive reads take of late

	mu      sync.Mutex
	waiting member.Waiting // until the applier has come so far
}

type readBatch []Reader

func newReaders(current func() *mvcc.Published, clock func() int64) *readers {
	r := &readers{expensive: newScans(), lanes: make(chan chan readBatch, readersCount), current: current, clock: clock}
	for priority, workers := range [...]int{replica.Bulk: bulkReaders, replica.Light: lightReaders, replica.Urgent: urgentReaders} {
		r.cheap[priority] = make(chan readBatch, readersQueueMax)
		for range workers {
			r.lanes <- r.cheap[priority]
		}
	}
	close(r.lanes)
	return r
}

// run is one worker. It serves until ctx ends.
func (r *readers) run(ctx context.Context) {
	lane, cheap := <-r.lanes
	for !cheap {
		select {
		case <-ctx.Done():
			return
		case <-r.expensive.ready:
			r.read(r.expensive.pop(), r.current())
		}
	}
	for {
		select {
		case <-ctx.Done():
			return
		case batch := <-lane:
			p := r.current()
			for _, req := range batch {
				if read, ok := req.(BudgetedReader); ok {
					r.read(read, p)
				} else {
					req.Run(p)
				}
			}
		}
	}
}

// read serves one read, or has it go on among the expensive ones.
func (r *readers) read(req BudgetedReader, p *mvcc.Published) {
	began, expensive := time.Now(), req.Expensive()
	req.Run(p.Within(req.Spend))
	switch {
	case expensive:
		was := r.pace.Load()
		r.pace.Store(was + (int64(time.Since(began))-was)/8)
	case req.Expensive():
		r.serveExpensive(req)
	}
}

// release serves reads that a quorum round confirmed, now or when the state
// has applied their index.
func (r *readers) release(rel replica.ReleasedReads) {
	r.await(member.Awaited{Since: r.clock(), Index: rel.Index, Reads: rel.Reads})
}

// await serves reads as soon as the state is as new as a says.
func (r *readers) await(a member.Awaited) {
	r.mu.Lock()
	ready := r.waiting.Await(a, r.current())
	r.mu.Unlock()
	if ready {
		r.serve(a.Reads)
	}
}

// published serves what waited for the state that was just published.
func (r *readers) published(p *mvcc.Published) {
	r.mu.Lock()
	ready := r.waiting.Published(p)
	r.mu.Unlock()
	for _, reads := range ready {
		r.serve(reads)
	}
}

// count is how many reads wait for a newer state.
func (r *readers) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting.Len()
}

// stuck reports whether a read that a quorum has confirmed waits for the state
// longer than a state that keeps up would take.
func (r *readers) stuck(nanos int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting.Late(r.clock() - nanos)
}

// expire refuses reads whose state did not come in time.
func (r *readers) expire(now int64) {
	r.mu.Lock()
	over := r.waiting.Expire(now)
	r.mu.Unlock()
	for _, rd := range over {
		rd.Tag.(Reader).Fail(api.Errorf(api.KindTimeout, "this node has not caught up in time: try again, or ask another node"))
	}
}

var errReadsWait = api.Errorf(api.KindOverloaded, "too many pending reads on this node: try again later")

// serve gives reads to the workers in batches.
func (r *readers) serve(reads []replica.Read) {
	var batches [len(r.cheap)]readBatch
	for i, rd := range reads {
		p := priorityOf(rd.Tag)
		if batches[p] == nil {
			batches[p] = make(readBatch, 0, min(len(reads)-i, readBatchMax))
		}
		batches[p] = append(batches[p], rd.Tag.(Reader))
		if len(batches[p]) == readBatchMax {
			r.put(r.cheap[p], batches[p])
			batches[p] = nil
		}
	}
	for p, batch := range batches {
		if batch != nil {
			r.put(r.cheap[p], batch)
		}
	}
}

// serveExpensive refuses a read that would hardly be done in time: begun all the same, it
// would take the time of one that could be.
func (r *readers) serveExpensive(req BudgetedReader) {
	if !r.expensive.push(req, r.pace.Load()) {
		req.Fail(errReadsWait)
	}
}

func (r *readers) put(lane chan readBatch, batch readBatch) {
	select {
	case lane <- batch:
	default:
		for _, req := range batch {
			req.Fail(errReadsWait)
		}
	}
}
