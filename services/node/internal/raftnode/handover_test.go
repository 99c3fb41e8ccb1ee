package raftnode

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var listedKey = []byte("/key")

// listing is a read whose budget reports that it is expensive. It counts its runs.
type listing struct {
	scan
	runs *atomic.Int32
}

func (l *listing) Spend(int) error {
	if l.expensive {
		return nil
	}
	return ErrExpensive
}

func (l *listing) Run(p *mvcc.Published) {
	l.runs.Add(1)
	_, l.err = p.Range(&kvpb.RangeRequest{Key: listedKey})
	if errors.Is(l.err, ErrExpensive) {
		l.expensive = true
		return
	}
	l.serve()
}

// startReaders starts all workers on a state that has listedKey, and waits until they are idle.
func startReaders(t *testing.T) *readers {
	t.Helper()
	machine := must.In(t).Get(mvcc.Open(memstore.New(nil).State(), 0))
	put := &command.Command{Op: &command.Command_Put{Put: &kvpb.PutRequest{Key: listedKey}}}
	must.In(t).Get(machine.Apply([]mvcc.Entry{{Index: 1, Term: 1, Commands: []*command.Command{put}}}))
	r := newReaders(machine.Published, func() int64 { return 1 })
	for range readersCount {
		go r.run(t.Context())
	}
	synctest.Wait()
	return r
}

// An expensive read restarts only if all workers for expensive reads are busy. Either way, it delays neither the rest of
// its batch nor later cheap reads. The second round shows that the workers have kept their numbers.
func TestExpensiveReadContinuesIfAWorkerIsIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReaders(t)
		for range 2 {
			var runs, listings, cheap atomic.Int32
			hold := make(chan struct{})
			for range expensiveReaders + 1 {
				long := &listing{runs: &runs, left: time.Hour, serve: func() { listings.Add(1); <-hold }}
				r.serve([]replica.Read{{Tag: long}, {Tag: &scan{cheap: true, serve: func() { cheap.Add(1) }}}})
				synctest.Wait()
			}
			must.Equal(t, runs.Load(), expensiveReaders+1)
			must.Equal(t, listings.Load(), expensiveReaders)
			must.Equal(t, cheap.Swap(0), expensiveReaders+1)

			for range 2 * bulkReaders {
				r.serve([]replica.Read{{Tag: &scan{cheap: true, serve: func() { cheap.Add(1); <-hold }}}})
			}
			synctest.Wait()
			must.Equal(t, cheap.Load(), bulkReaders)

			close(hold)
			synctest.Wait()
			must.Equal(t, listings.Load(), expensiveReaders+1)
			must.Equal(t, runs.Load(), expensiveReaders+2)
		}
	})
}
