package flowcontrol

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
)

// replyWaitMax is how long a large request keeps its turn without a reply. It is a node's default timeout.
const replyWaitMax = 4 * time.Second

// unanswered ends the turns of large requests when their replies arrive. The server has no hook for
// that, so one goroutine polls its counters while there are such requests. The zero value is empty.
type unanswered struct {
	// onePerInbox lets only one request of a pipeline keep its turn. nats.go handles no replies while its
	// writes block, so a deep pipeline that waited in its socket would time out as a whole.
	onePerInbox bool

	mu       sync.Mutex
	requests []largeRequest // the oldest first
}

// replies are the messages to an inbox. Each counts as the reply to its oldest large request.
type replies struct {
	delivered func() int64
	closed    atomic.Bool
	matched   int64 // the number of the last one that has ended a turn; guarded by unanswered.mu
}

type largeRequest struct {
	replies *replies
	before  int64
	turn    *fair.Upload
	expires time.Time
}

// add takes over the turn of a request. The first before messages to its inbox are not its reply.
func (u *unanswered) add(to *replies, turn *fair.Upload, before int64) {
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

// expire makes the next poll end all present turns.
func (u *unanswered) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := range u.requests {
		u.requests[i].expires = time.Time{}
	}
}

// poll ends the turns that are over, and reports whether any remain.
func (u *unanswered) poll(now time.Time) bool {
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
