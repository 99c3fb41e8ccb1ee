package peer

import (
	"context"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
)

// Forward passes a client's request to another node and waits for the reply. nats.ErrNoResponders means that the request
// certainly did not arrive; after any other error it may have arrived. Requests use a different route connection than Raft's
// messages.
func (b *Bus) Forward(ctx context.Context, to uint64, subject string, header nats.Header, data []byte) (*nats.Msg, error) {
	if b.wasRemoved(to) {
		return nil, nats.ErrNoResponders
	}
	m := &nats.Msg{Subject: subjectForward + fmt.Sprint(to) + "." + subject, Header: header, Data: data}
	return b.fwd.RequestMsgWithContext(ctx, m)
}

// HandleForward sets the handler for requests that other nodes forward. Until it is called, such requests are dropped. The
// message has the client's original subject, and is answered with Respond or RespondMsg. f must return at once, because the next
// request waits for it.
func (b *Bus) HandleForward(f func(*nats.Msg)) { b.forward.Store(&f) }

func (b *Bus) receiveForward(m *nats.Msg) {
	f := b.forward.Load()
	if f == nil {
		return
	}
	m.Subject = strings.TrimPrefix(m.Subject, subjectForward+fmt.Sprint(b.cfg.NodeID)+".")
	(*f)(m)
}
