package server

import (
	"github.com/kvorum/kvorum/internal/fair"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/natsbus"
)

const (
	// writeBytesShare bounds the writes in flight of a lone sender.
	writeBytesShare = 24 << 20
	// requestBytes is the overhead charged for each request.
	requestBytes = 2 << 10
)

// identify sets the sender of a request from a principal. A part of a batch that names no sender
// has that of the batch.
func (r *request) identify(principal string) {
	if natsbus.Anonymous(principal) || principal == auth.Gateway {
		principal = ""
	}
	if b := r.part.in; b != nil && principal == "" && r.Msg.Header[api.HeaderSender] == nil {
		r.sender = b.sender
		return
	}
	r.sender = fair.Identify(principal, r.Msg.Header, r.ReplyTo)
}

// admit fails if the request's sender has too many writes in flight.
func (r *request) admit() error {
	size := int64(len(r.Msg.Data) + requestBytes)
	if own, ok := r.out.writes.Take(r.sender, size); !ok {
		return api.Errorf(api.KindOverloaded, "this sender has %d KiB of writes in progress, more than its share: wait for their replies, then try again", own>>10)
	}
	r.admitted = size
	return nil
}

// leave is called when the request is answered, or waits for something other than the log.
func (r *request) leave() {
	if r.admitted != 0 {
		r.out.writes.Add(r.sender, -r.admitted)
		r.admitted = 0
	}
}
