package server

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/requestlog"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Three users send large and small writes faster than they are answered. A fourth sends only small ones.
func TestBurstWaitsInOrderWithinItsBounds(t *testing.T) {
	const share, writes, neighbour = 30 << 20, 5000, "3"
	rng, q, put := rand.New(rand.NewPCG(1, 1)), newBurstQueue(share), wire.Find(api.SubjectPut+"k")
	out, value := &responder{term: func() uint64 { return 1 }}, make([]byte, 1<<20)
	numbers, last := map[*request]int{}, map[string]int{}
	var inProgress []*request
	dispatch := func(w waitingWrite) {
		if numbers[w.r] < last[w.r.From] {
			t.Fatalf("write %d follows %d", numbers[w.r], last[w.r.From])
		}
		last[w.r.From], inProgress = numbers[w.r], append(inProgress, w.r)
	}
	answered, waited, refused := 0, 0, 0
	for len(numbers) < writes || len(inProgress)+len(q.wake) > 0 {
		switch n := rng.IntN(10); {
		case n < 5 && len(numbers) < writes:
			r := &request{Request: requestlog.Request{Msg: &nats.Msg{}, From: fmt.Sprint(rng.IntN(4))}, out: out}
			if r.From != neighbour && rng.IntN(3) > 0 {
				r.Msg.Data = value
			}
			numbers[r] = len(numbers)
			switch queued, err := q.add(put, r); {
			case !queued && err == nil:
				dispatch(waitingWrite{r: r})
			case r.From == neighbour:
				t.Fatalf("the neighbour's write waits, or is refused: %v", err)
			case queued:
				waited++
			default:
				refused++
			}
		case n < 9 && len(inProgress) > 0:
			q.end(inProgress[0])
			inProgress, answered = inProgress[1:], answered+1
		case len(q.wake) > 0:
			<-q.wake
			q.advance(dispatch)
		}
		if q.active.Load() > writeBytesShare || q.memory.Used() > share*4/3 {
			t.Fatalf("%d bytes are in progress, and %d wait", q.active.Load(), q.memory.Used())
		}
	}
	if waited == 0 || refused == 0 || answered+refused != writes || q.active.Load()+q.memory.Used() != 0 || len(q.waiting) > 0 {
		t.Errorf("%d writes waited, %d were refused and %d answered; %d sources are left", waited, refused, answered, len(q.waiting))
	}
}

// The leader sees the connections of other nodes first with their writes, when its own may be busy already.
func TestNewConnectionsAreServedInOneRound(t *testing.T) {
	const connections = 20
	q, put := newBurstQueue(1<<30), wire.Find(api.SubjectPut+"k")
	out, value := &responder{term: func() uint64 { return 1 }}, make([]byte, 100_000)
	send := func(name string) {
		m := &nats.Msg{Header: nats.Header{api.HeaderSender: {name}}, Data: value}
		if queued, err := q.add(put, &request{Request: requestlog.Request{Msg: m}, out: out}); !queued {
			t.Fatalf("the write does not wait: %v", err)
		}
	}
	q.active.Store(q.activeMax)
	for range connections {
		known := fair.Connection(fmt.Sprint("known", rand.Uint64())).Name
		send(known)
		send(known)
		send(fmt.Sprint("new", rand.Uint64()))
	}
	q.active.Store(0)
	served := map[string]bool{}
	q.advance(func(w waitingWrite) {
		if served[w.sender.Name] && len(served) < 2*connections {
			t.Errorf("a connection has its second turn when only %d have had their first", len(served))
		}
		served[w.sender.Name] = true
		q.end(w.r)
	})
}
