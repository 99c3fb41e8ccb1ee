package raftnode

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
)

// readers is the pool of workers that serve reads from published states. Each priority has its own workers. Expensive reads,
// which scan many keys, have separate workers too, so that they do not delay other reads. A read is only found to be expensive
// while it runs; it then stops and is queued again.
type readers struct {
	cheap     [replica.Urgent + 1]chan readBatch // by priority
	expensive *scans
	lanes     chan chan readBatch // one for each worker of cheap reads
	handovers chan duty           // unbuffered: idle workers of expensive reads receive from it
	current   func() *mvcc.Published
	clock     func() int64
	pace      atomic.Int64 // moving average of the duration of expensive reads, in nanoseconds

	mu      sync.Mutex
	waiting member.Waiting // reads that wait for the applier to reach their index or revision
}

type readBatch []Reader

// ErrExpensive is returned by BudgetedReader.Spend when a read may continue only on a worker for expensive reads.
var ErrExpensive = errors.New("the read looks at many keys")

func newReaders(current func() *mvcc.Published, clock func() int64) *readers {
	r := &readers{
		expensive: newScans(), lanes: make(chan chan readBatch, readersCount), handovers: make(chan duty),
		current: current, clock: clock,
	}
	for priority, workers := range [...]int{replica.Bulk: bulkReaders, replica.Light: lightReaders, replica.Urgent: urgentReaders} {
		r.cheap[priority] = make(chan readBatch, readersQueueMax)
		for range workers {
			r.lanes <- r.cheap[priority]
		}
	}
	close(r.lanes)
	return r
}

// duty is what a worker for cheap reads has to do. A worker for expensive reads has the zero value.
type duty struct {
	lane  chan readBatch
	batch readBatch // the reads that the worker has taken from its lane, and has not begun
}

// run is one worker. It serves until ctx ends.
func (r *readers) run(ctx context.Context) {
	d := &duty{lane: <-r.lanes}
	for {
		if d.lane == nil {
			select {
			case <-ctx.Done():
				return
			case <-r.expensive.ready:
				r.read(r.expensive.pop(), r.current(), d)
			case *d = <-r.handovers:
			}
		} else {
			select {
			case <-ctx.Done():
				return
			case d.batch = <-d.lane:
			}
		}
		r.serveBatch(d)
	}
}

// serveBatch serves the reads of a worker's batch, until it is empty or the worker has handed it over.
func (r *readers) serveBatch(d *duty) {
	p := r.current()
	for len(d.batch) > 0 {
		req := d.batch[0]
		d.batch = d.batch[1:]
		if read, ok := req.(BudgetedReader); ok {
			r.read(read, p, d)
		} else {
			req.Run(p)
		}
	}
	d.batch = nil // so that an idle worker keeps no request in memory
}

// read serves one read. If the read turns out to be expensive, the worker swaps duties with an idle worker for expensive
// reads, and continues. If none is idle, the read joins their queue, and starts again later.
func (r *readers) read(req BudgetedReader, p *mvcc.Published, d *duty) {
	began := time.Now()
	req.Run(p.Within(func(bytes int) error {
		err := req.Spend(bytes)
		if errors.Is(err, ErrExpensive) && (d.lane == nil || r.handOver(d)) {
			return nil
		}
		return err
	}))
	switch {
	case d.lane == nil:
		was := r.pace.Load()
		r.pace.Store(was + (int64(time.Since(began))-was)/8)
	case req.Expensive():
		r.serveExpensive(req)
	}
}

// handOver gives a worker's duty to an idle worker for expensive reads, and reports whether there was one. The number of
// workers of each kind stays the same. No expensive read is overtaken, because a worker is idle only if none is queued.
func (r *readers) handOver(d *duty) bool {
	select {
	case r.handovers <- *d:
		*d = duty{}
		return true
	default:
		return false
	}
}

// release serves reads that a quorum round confirmed, now or when the state
// has applied their index.
func (r *readers) release(rel replica.ReleasedReads) {
	r.await(member.Awaited{Since: r.clock(), Index: rel.Index, Reads: rel.Reads})
}

// await serves reads as soon as the state has reached the index or revision that they require.
func (r *readers) await(a member.Awaited) {
	r.mu.Lock()
	ready := r.waiting.Await(a, r.current())
	r.mu.Unlock()
	if ready {
		r.serve(a.Reads)
	}
}

// published serves the reads that were waiting for the state p.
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

// stuck reports whether a read that a quorum has confirmed has waited for the state for more than nanos.
func (r *readers) stuck(nanos int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting.Late(r.clock() - nanos)
}

// expire fails the reads whose deadline has passed before the state reached the index or revision that they require.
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

// serveExpensive queues a read that scans many keys. It refuses a read that is unlikely to finish before its deadline, because
// running it would only delay other reads that can still finish in time.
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
