//go:build linux

package main

import (
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// stockLock is the name of the lock that stock clients wait for. They have neither a message id nor a lease of their own.
const stockLock = "/locks/stock"

// stockClaim is the outcome of a request for stockLock: its response, or an error.
type stockClaim struct {
	response *kvpb.LockResponse
	err      error
}

// claim waits for the lock, and then leaves its queue. The value of the contender's key identifies the request.
func (s stockConn) claim() {
	s.mu.Lock()
	value := fmt.Sprintf("p%d-claim%d", s.l.phase, s.count.Claims)
	s.count.Claims++
	s.mu.Unlock()
	var c stockClaim
	tokens, caller := strings.ReplaceAll(stockLock[1:], "/", "."), rawCaller{s.nc, stockPatience}
	body := fmt.Appendf(nil, `{"ttl":"2s","wait":"5s","value":%q}`, value)
	reply, err := caller.send(s.link.context(), &nats.Msg{Subject: api.SubjectLock + tokens, Data: body})
	if c.err = err; err == nil {
		c = s.decodeClaim(reply)
	}
	s.mu.Lock()
	s.claims[value] = c
	s.mu.Unlock()
	if c.err == nil {
		body = fmt.Appendf(nil, `{"lease":"%016x"}`, c.response.Lease)
		_, _ = caller.send(s.link.context(), &nats.Msg{Subject: api.SubjectUnlock + tokens, Data: body}) // its lease ends otherwise
	}
}

func (s stockConn) decodeClaim(reply *nats.Msg) stockClaim {
	if e := api.ParseError(reply.Header, reply.Data); e != nil {
		return stockClaim{err: e}
	}
	response := new(kvpb.LockResponse)
	if err := kvjson.Unmarshal(reply.Data, response); err != nil {
		s.l.c.fail("a stock client's request for a lock: %v", err)
	}
	return stockClaim{response: response}
}

// judgeClaims checks the requests for stockLock against the events. Each has joined the queue at most once, and not at all if it was
// told to try again. One that was told that it holds the lock was the first in the queue at the revision of its response.
func judgeClaims(claims map[string]stockClaim, events []*kvpb.Event) error {
	joined, left := map[string]*kvpb.KeyValue{}, map[string]int64{} // by value, and by key
	for _, e := range events {
		value := string(e.Kv.Value)
		switch {
		case !strings.HasPrefix(string(e.Kv.Key), stockLock+"/"):
		case e.Type == kvpb.Event_DELETE:
			left[string(e.Kv.Key)] = e.Kv.ModRevision
		case joined[value] != nil:
			return fmt.Errorf("the request %s has joined the lock's queue twice", value)
		default:
			joined[value] = e.Kv
		}
	}
	for value, c := range claims {
		if api.KindOf(c.err).Retryable() && !unknownOutcome(c.err) && joined[value] != nil {
			return fmt.Errorf("the request %s has joined the lock's queue, but was refused: %w", value, c.err)
		}
		if !c.response.GetHeld() {
			continue
		}
		for other, kv := range joined {
			if gone := left[string(kv.Key)]; kv.CreateRevision < c.response.Fence && (gone == 0 || gone > c.response.Revision) {
				return fmt.Errorf("the request %s got the lock at revision %d, while %s was ahead of it", value, c.response.Revision, other)
			}
		}
	}
	return nil
}
