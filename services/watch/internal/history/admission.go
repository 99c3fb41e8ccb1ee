package history

import (
	"context"
	"runtime"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// admission keeps a burst of requests from starving other senders, or the goroutines that follow the store and publish events.
// The Go scheduler has no priorities, so admission limits how many requests can be runnable.
type admission struct {
	pending *fair.Pool      // the bytes of unanswered requests
	slots   *fair.Semaphore // one for each request that is being answered
	scans   *fair.Semaphore // one for each scan of the events in memory
}

func newAdmission() *admission {
	return &admission{
		pending: fair.NewPool(pendingBytes),
		slots:   fair.NewSemaphore(RequestsMax), scans: fair.NewSemaphore(max(runtime.GOMAXPROCS(0)/2, 1)),
	}
}

func senderOf(m *nats.Msg) fair.Sender {
	principal, _ := natsbus.Sender(m.Subject)
	if natsbus.Anonymous(principal) || principal == auth.Gateway {
		principal = ""
	}
	return fair.Identify(principal, m.Header, m.Reply)
}

// await waits up to admitWait until fewer than RequestsMax requests are being answered, and takes a slot. Waiting is better than
// refusing at once: a refusal costs as much as an answer, and the client would retry.
func (a *admission) await(ctx context.Context, s fair.Sender) bool {
	ctx, cancel := context.WithTimeout(ctx, admitWait)
	defer cancel()
	return a.slots.Acquire(ctx, s)
}

// scan runs work that may take milliseconds of CPU, on at most half of the processors.
func (a *admission) scan(s fair.Sender, work func()) {
	a.scans.Acquire(context.Background(), s)
	defer a.scans.Release()
	work()
}
