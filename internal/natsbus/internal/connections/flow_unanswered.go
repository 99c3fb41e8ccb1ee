package connections

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// replyWaitMax is how long a large request holds its upload slot (see Uploads) if no reply arrives. It is a node's default
// timeout.
const replyWaitMax = 4 * time.Second

// unansweredRequests releases the upload slots (see Uploads) of large requests when their replies arrive. The server has no hook for
// replies, so one goroutine polls the server's counters while any large request is unanswered. The zero value is empty.
type unansweredRequests struct {
	// onePerInbox lets only one request per reply inbox hold its upload slot until the reply. nats.go handles no replies while
	// its writes block. So if a client's pipelined requests waited in its socket for slots, all of them would time out.
	onePerInbox bool

	mu       sync.Mutex
	requests []largeRequest // the oldest first
}

// replies counts the messages that are delivered to an inbox. Each is assumed to answer the inbox's oldest large request.
type replies struct {
	delivered func() int64
	closed    atomic.Bool
	// matched is the sequence number of the last message that was counted as the reply to a large request. unanswered.mu guards
	// it.
	matched int64
}

type largeRequest struct {
	replies *replies
	before  int64
	turn    *fair.Upload
	expires time.Time
}

// add holds a request's upload slot, turn, until the request's reply arrives. before is the number of messages that the reply
// inbox had received before the request.
func (u *unansweredRequests) add(to *replies, turn *fair.Upload, before int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.onePerInbox && slices.ContainsFunc(u.requests, func(r largeRequest) bool { return r.replies == to }) {
		turn.End()
		return
	}
	u.requests = append(u.requests, largeRequest{to, before, turn, time.Now().Add(replyWaitMax)})
	if len(u.requests) == 1 {
		go func() {
			for u.poll(time.Now()) {
				time.Sleep(2 * wait.PauseMin)
			}
		}()
	}
}

// poll releases the upload slots of the requests that were answered, have expired, or have lost their connection. It reports
// whether any requests remain.
func (u *unansweredRequests) poll(now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.requests = slices.DeleteFunc(u.requests, func(r largeRequest) bool {
		if next := max(r.replies.matched, r.before) + 1; r.replies.delivered() >= next {
			r.replies.matched = next
		} else if now.Before(r.expires) && !r.replies.closed.Load() {
			return false
		}
		r.turn.End()
		return true
	})
	return len(u.requests) > 0
}
