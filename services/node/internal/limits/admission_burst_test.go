package limits

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Three users send large and small writes faster than they are answered. A fourth sends only small ones.
func TestBurstWaitsInOrderWithinItsBounds(t *testing.T) {
	const share, writes, neighbour = 30 << 20, 5000, "3"
	rng, q, put := rand.New(rand.NewPCG(1, 1)), newBurstQueue(share), wire.Find(api.SubjectPut+"k")
	c, value := &Admission{bursts: q}, make([]byte, 1<<20)
	numbers, last := map[*Ticket]int{}, map[string]int{}
	var inProgress []*Ticket
	answered, waited, refused := 0, 0, 0
	for len(numbers) < writes || len(inProgress)+len(q.wake) > 0 {
		switch n := rng.IntN(10); {
		case n < 5 && len(numbers) < writes:
			r, user := &Ticket{control: c}, fmt.Sprint(rng.IntN(4))
			w := Write{Op: put, Source: WriteSource{Principal: user}, Identify: func() fair.Sender { return fair.Named(user) }}
			w.Dispatch = func() {
				if numbers[r] < last[user] {
					t.Fatalf("write %d follows %d", numbers[r], last[user])
				}
				last[user], inProgress = numbers[r], append(inProgress, r)
			}
			if user != neighbour && rng.IntN(3) > 0 {
				w.Body = value
			}
			numbers[r] = len(numbers)
			if !c.MayWait(w.Request) {
				w.Dispatch()
				break
			}
			switch queued, err := r.Queue(w); {
			case !queued && err == nil:
				w.Dispatch()
			case user == neighbour:
				t.Fatalf("the neighbour's write waits, or is refused: %v", err)
			case queued:
				waited++
			default:
				refused++
			}
		case n < 9 && len(inProgress) > 0:
			inProgress[0].Release()
			inProgress, answered = inProgress[1:], answered+1
		case len(q.wake) > 0:
			<-q.wake
			q.advance()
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
	c, value := &Admission{bursts: q}, make([]byte, 100_000)
	served := map[string]bool{}
	send := func(name string) {
		r := c.Ticket()
		w := Write{Op: put, Body: value, Source: WriteSource{Connection: name}, Identify: func() fair.Sender { return fair.Connection(name) }}
		w.Dispatch = func() {
			if served[name] && len(served) < 2*connections {
				t.Errorf("a connection has its second turn when only %d have had their first", len(served))
			}
			served[name] = true
			r.Release()
		}
		if queued, err := r.Queue(w); !queued {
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
	q.advance()
	if len(served) != 2*connections {
		t.Errorf("%d connections were served", len(served))
	}
}
