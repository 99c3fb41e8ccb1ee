package watch

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// admission keeps a burst of requests from starving the goroutines that publish and renew
// the grant. The Go scheduler has no priorities, so it limits how many can be runnable.
type admission struct {
	slots chan struct{} // one for each request that is being answered
	scans chan struct{} // one for each scan of the window
	last  atomic.Int64  // when a request was last admitted, by clock
}

func newAdmission() *admission {
	return &admission{slots: make(chan struct{}, RequestsMax), scans: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))}
}

// admit takes a slot for a request. As long as slots become free and the subscription has
// room, the request waits for one: a refusal would cost as much as an answer, and come back.
func (a *admission) admit(sub *nats.Subscription) bool {
	select {
	case a.slots <- struct{}{}:
	default:
		messages, bytes, _ := sub.Pending() // fails only once it is closed
		if messages > pendingRequests/2 || bytes > pendingBytes/2 {
			return false
		}
		select {
		case a.slots <- struct{}{}:
		case <-time.After(admitWait - time.Duration(int64(clock())-a.last.Load())):
			return false
		}
	}
	a.last.Store(int64(clock()))
	return true
}

// scan runs work that may take milliseconds of CPU, on at most half of the processors.
func (a *admission) scan(work func()) {
	a.scans <- struct{}{}
	defer func() { <-a.scans }()
	work()
}
