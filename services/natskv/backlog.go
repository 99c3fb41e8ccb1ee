package natskv

import "github.com/nats-io/nats.go"

// A write without a reply subject cannot be refused, only lost. While more than backlogBytes of such writes
// are unfinished, each with writeBytes of overhead, the node's NATS server keeps fast publishers paused.
const (
	backlogBytes = 1 << 20
	writeBytes   = 256
)

// Backlogged is called by the flow control of the node's NATS server.
func (s *service) Backlogged() bool { return s.backlog.Load() > backlogBytes }

// countedUntil adds a write without a reply subject to the backlog, until it is done.
func (r *request) countedUntil(done func(*nats.Msg, error), bytes int) func(*nats.Msg, error) {
	if r.reply != "" {
		return done
	}
	r.backlog.Add(int64(bytes + writeBytes))
	return func(reply *nats.Msg, err error) {
		r.backlog.Add(-int64(bytes + writeBytes))
		done(reply, err)
	}
}
