package server

import (
	"strings"
	"sync"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
)

const (
	// unansweredBytesMax bounds the writes in flight on this node.
	unansweredBytesMax = 32 << 20
	// requestBytes is the overhead charged for each request.
	requestBytes = 2 << 10
	// inboxProcessChars is the length of the prefix that all inboxes of a process share.
	inboxProcessChars = 12
)

// admission bounds the writes in flight. One sender gets at most three times what is left for
// the others, so a client that does not wait for replies is refused while others still have room.
type admission struct {
	mu   sync.Mutex
	used int
	by   map[string]int
}

// enter fails if the request's sender has too much in flight.
func (a *admission) enter(r *request) error {
	size, sender := len(r.Msg.Data)+requestBytes, r.sender()
	a.mu.Lock()
	defer a.mu.Unlock()
	own, left := a.by[sender], unansweredBytesMax-a.used-size
	if left < 0 || own > 0 && own+size > 3*left {
		return api.Errorf(api.KindOverloaded, "this connection has %d KiB of writes in progress, more than its share: wait for their replies, then try again", own>>10)
	}
	r.admitted = size
	a.used += size
	a.by[sender] = own + size
	return nil
}

// size returns the bytes in flight.
func (a *admission) size() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.used
}

// leave is called when the request is answered, or waits for something other than the log.
func (a *admission) leave(r *request) {
	if r.admitted == 0 {
		return
	}
	sender := r.sender()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used -= r.admitted
	if a.by[sender] -= r.admitted; a.by[sender] == 0 {
		delete(a.by, sender)
	}
	r.admitted = 0
}

// sender identifies a connection by its reply subject, since a request may come through any node.
// Clients append a token to one inbox, or create inboxes that start with the same characters.
// Requests without a reply subject share one sender. So do all connections of an authenticated
// principal, because the server rewrites their reply subjects.
func (r *request) sender() string {
	if r.From != auth.Anonymous {
		return r.From + " " + strings.Join(r.Msg.Header[api.HeaderToken], "")
	}
	reply := r.ReplyTo
	last := strings.LastIndexByte(reply, '.')
	if strings.IndexByte(reply, '.') < last {
		return reply[:last]
	}
	return reply[:min(len(reply), last+1+inboxProcessChars)]
}
