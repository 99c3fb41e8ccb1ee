package server

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// testReads makes reads whose errors can be seen.
type testReads struct {
	stats  *natsbus.Stats
	server *Server
}

func newTestReads() *testReads {
	stats := natsbus.NewStats(routing.Endpoints())
	raft := &fakeRaft{state: &mvcc.Published{}}
	raft.term.Store(1)
	o := Options{
		Raft: raft, Data: &cluster.Metadata{View: &cluster.View{}}, Fail: func(error) {},
		Usage: limits.Members{Ledger: limits.NewLedger("a", raft.State, nil)},
	}
	return &testReads{stats, &Server{Options: o, stats: stats, gathered: fair.NewPool(gatheredShare)}}
}

// read is a read that looks at so many times what it asks to go on for.
func (t *testReads) read(timeout time.Duration, steps int, serve func() error) *readRequest {
	r := &readRequest{request: &request{Msg: &nats.Msg{}, Endpoint: "get", Began: time.Now(), timeout: timeout, server: t.server, to: toBus{}, ticket: limits.NewAdmission().Ticket()}}
	r.serve = func(*request, *mvcc.Published) (wire.Answer, error) {
		for range steps {
			if err := r.Spend(0); err != nil {
				return wire.Answer{}, err
			}
		}
		return wire.Answer{}, serve()
	}
	return r
}

func (t *testReads) errors() int {
	n := 0
	for _, e := range t.stats.Endpoints() {
		n += e.NumErrors
	}
	return n
}

// What nobody waits for any more is not begun.
func TestAbandonedReadIsNotBegun(t *testing.T) {
	all := newTestReads()
	r := all.read(time.Nanosecond, 0, func() error { t.Error("it is carried out"); return nil })
	r.Began = r.Began.Add(-time.Second)
	r.Run(nil)
	if all.errors() != 1 {
		t.Error("it is not answered")
	}
}

// A sender's reads share one bound, and give back what they had of it.
func TestReadsShareTheirMemory(t *testing.T) {
	all := newTestReads()
	var second error
	first := all.read(time.Hour, 0, nil)
	first.serve = func(*request, *mvcc.Published) (wire.Answer, error) {
		other := all.read(time.Hour, 0, nil)
		other.serve = func(*request, *mvcc.Published) (wire.Answer, error) {
			second = other.Spend(2)
			return wire.Answer{}, second
		}
		err := first.Spend(gatheredShare - 1)
		other.Run(nil)
		return wire.Answer{}, err
	}
	first.Run(nil)
	if api.KindOf(second) != api.KindOverloaded || all.errors() != 1 {
		t.Errorf("past the bound: %v, %d errors", second, all.errors())
	}
	if n := all.server.gathered.Used(); n != 0 {
		t.Errorf("%d bytes were not given back", n)
	}
}

func TestTimeoutHeader(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"800ms": 700 * time.Millisecond, "24h": readTimeoutMax,
		"": 0, "5000": 0, "-1s": 0, "soon": 0,
	} {
		if got := timeoutOf(nats.Header{api.HeaderTimeout: {text}}); got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

// A read that the state has failed, for example on a full disk, can be answered by another node.
func TestReadOfAFailedState(t *testing.T) {
	for _, c := range []struct {
		err  error
		want api.Kind
	}{
		{fmt.Errorf("%w: %w", badgerstore.ErrFailed, badgerstore.ErrNoSpace), api.KindUnavailable},
		{fmt.Errorf("%w: %w", badgerstore.ErrFailed, store.ErrCorrupt), api.KindCorrupt},
		{errors.New("a bug"), api.KindInternal},
	} {
		if _, got := wire.ErrorAnswer(elsewhere(c.err)); got.Kind != c.want {
			t.Errorf("%v: %v, want %s", c.err, got, c.want)
		}
	}
}

// A read that meets damaged data stops the node; one that merely fails does not.
func TestDamagedDataStopsTheNode(t *testing.T) {
	for _, c := range []struct {
		err   error
		stops bool
	}{
		{fmt.Errorf("reading: %w", store.ErrCorrupt), true},
		{store.ErrDiscarded, false},
		{api.Errorf(api.KindNotFound, "no key"), false},
		{nil, false},
	} {
		stopped := false
		s := newTestReads().server
		s.Fail = func(error) { stopped = true }
		r := &readRequest{request: &request{Msg: &nats.Msg{}, Endpoint: "get", Began: time.Now(), timeout: time.Hour, server: s, to: toBus{}, ticket: limits.NewAdmission().Ticket()},
			serve: func(*request, *mvcc.Published) (wire.Answer, error) { return wire.Answer{}, c.err }}
		r.Run(nil)
		if stopped != c.stops {
			t.Errorf("%v: stopped is %v", c.err, stopped)
		}
	}
}

// A read that scans many keys stops unanswered, and finishes when it is run again.
func TestLongReadBecomesExpensive(t *testing.T) {
	for steps, want := range map[int]bool{cheapSteps - 1: false, 2 * cheapSteps: true} {
		r := newTestReads().read(time.Hour, steps, func() error { return nil })
		r.Run(nil)
		if r.Expensive() != want || r.answered.Load() == want {
			t.Errorf("%d steps: expensive %t, answered %t", steps, r.Expensive(), r.answered.Load())
		}
		r.Run(nil)
		if !r.answered.Load() {
			t.Errorf("%d steps: not answered by the second run", steps)
		}
	}
}
