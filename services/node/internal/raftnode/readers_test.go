package raftnode

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// scan is a read that becomes expensive in its first run, unless it is cheap.
type scan struct {
	cheap, expensive bool
	sender           fair.Sender
	priority         replica.Priority
	left             time.Duration
	serve            func()
	err              error
}

func (s *scan) Run(*mvcc.Published) {
	if s.cheap || s.expensive {
		s.serve()
		return
	}
	s.expensive = true
}
func (s *scan) Sender() fair.Sender        { return s.sender }
func (s *scan) Priority() replica.Priority { return s.priority }
func (s *scan) Fail(err error)             { s.err = err }
func (s *scan) Spend(int) error            { return nil }
func (s *scan) Expensive() bool            { return s.expensive }
func (s *scan) Left() time.Duration        { return s.left }

// A cheap read is served while all workers for expensive reads are busy.
func TestCheapReadsPassExpensiveOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReaders(func() *mvcc.Published { return &mvcc.Published{} }, func() int64 { return 1 })
		for range readersCount {
			go r.run(t.Context())
		}
		var begun, served atomic.Int32
		hold := make(chan struct{})
		for range 2 * readersCount {
			r.serve([]replica.Read{{Tag: &scan{left: time.Hour, serve: func() { begun.Add(1); <-hold }}}})
		}
		r.serve([]replica.Read{{Tag: &scan{cheap: true, serve: func() { served.Add(1) }}}})
		synctest.Wait()
		if served.Load() != 1 || begun.Load() != expensiveReaders {
			t.Errorf("%d cheap reads were served beside %d expensive ones", served.Load(), begun.Load())
		}
		close(hold)
		synctest.Wait()
		if begun.Load() != 2*readersCount {
			t.Errorf("%d expensive reads were served", begun.Load())
		}
	})
}

// An expensive read is refused at once if those before it would use up its time.
func TestLateReadsAreRefused(t *testing.T) {
	r := newReaders(nil, nil)
	r.pace.Store(int64(time.Minute))
	for n, c := range []struct {
		left time.Duration
		want error
	}{{20 * time.Second, nil}, {20 * time.Second, nil}, {20 * time.Second, errReadsWait}, {time.Hour, nil}} {
		s := &scan{left: c.left}
		r.serveExpensive(s)
		if s.err != c.want {
			t.Errorf("read %d: %v, want %v", n, s.err, c.want)
		}
	}
}

// Light and urgent reads are served while bulk reads occupy their workers and fill their queue.
func TestReadsPassBulkReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReaders(func() *mvcc.Published { return &mvcc.Published{} }, func() int64 { return 1 })
		for range readersCount {
			go r.run(t.Context())
		}
		hold := make(chan struct{})
		defer close(hold)
		for bulk := (&scan{}); bulk.err == nil; {
			bulk = &scan{cheap: true, serve: func() { <-hold }}
			r.serve([]replica.Read{{Tag: bulk}})
		}
		var served atomic.Int32
		r.serve([]replica.Read{
			{Tag: &scan{cheap: true, priority: replica.Light, serve: func() { served.Add(1) }}},
			{Tag: probe(func(err error) { served.Add(1) })},
		})
		synctest.Wait()
		if served.Load() != 2 {
			t.Errorf("%d of 2 reads were served", served.Load())
		}
	})
}

func TestExpensiveReadsAreShared(t *testing.T) {
	s, flooded := newScans(), 0
	for s.push(&scan{sender: fair.Named("flood"), left: time.Second}, 0) {
		flooded++
	}
	other := &scan{sender: fair.Named("other"), left: time.Second}
	if !s.push(other, int64(time.Second)) || flooded != expensiveQueueShare {
		t.Fatalf("a read is refused after %d of another sender", flooded)
	}
	s.pop()
	if s.pop() != BudgetedReader(other) {
		t.Error("it is not the second to be served")
	}
}
