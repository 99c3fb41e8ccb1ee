package transport

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// Prefix is the subject prefix (see client.SubjectPrefix), which is put before every subject that is sent. The rest of the client
// uses the protocol's subjects without it.
type Prefix struct {
	Text string // with its final dot; empty for none
	Err  error  // why the prefix is invalid, or nil
}

// NewPrefix checks a prefix, which may be empty.
func NewPrefix(prefix string) Prefix {
	if prefix == "" {
		return Prefix{}
	}
	return Prefix{Text: strings.TrimSuffix(prefix, ".") + ".", Err: api.CheckSubjectPrefix(prefix)}
}

func (r *Request) message() *nats.Msg {
	return &nats.Msg{Subject: r.Subject, Header: r.Header, Data: r.Body}
}

// send makes one attempt: directly to the node in this process, in a batch, or as a message of its own. It waits for the reply
// until the call ends or the connection breaks. timeout is only passed to the server, and does not limit that wait.
func (k *call) send(r *Request, timeout time.Duration, first bool) (*nats.Msg, error) {
	c := k.conn
	if c.Over() {
		return nil, nats.ErrConnectionClosed
	}
	if c.config.Node != nil {
		m := r.message()
		m.Header = maps.Clone(r.Header) // the node may read it after the call has ended
		m.Header[api.HeaderTimeout] = timeoutHeader(timeout)
		if reply, err := c.config.Node.Answer(k.ctx, m, k.ended); !errors.Is(err, nats.ErrNoResponders) {
			return reply, err
		}
	}
	lane := c.laneOf(r)
	batched := first && lane.takes(r)
	if batched {
		if reply, err := lane.share(k, timeout); err != errAlone {
			return reply, err
		}
	}
	m := r.message()
	var sender []string
	if !r.unnamed {
		sender = c.senderOf(m)
	}
	k.mu.Lock()
	ctx, cancel := k.attemptContext()
	label(m, timeout, sender)
	k.mu.Unlock()
	reply, err := c.exchange(ctx, cancel, m)
	if batched && err == nil {
		lane.answered(1, len(reply.Data))
	}
	return reply, err
}

// senderOf returns the value for a request's api.HeaderSender, or nil if it gets none. The header tells the nodes from which
// connection a user's request comes. For anonymous clients, the reply subject identifies the connection, but for logged-in users
// the NATS server replaces the reply subject.
func (c *Conn) senderOf(m *nats.Msg) []string {
	if m.Header[api.HeaderSender] == nil && c.nc.AuthRequired() && len(m.Data) < c.maxPayload()/2 {
		return c.sender()
	}
	return nil
}

func label(m *nats.Msg, timeout time.Duration, sender []string) {
	m.Header[api.HeaderTimeout] = timeoutHeader(timeout)
	if sender != nil {
		m.Header[api.HeaderSender] = sender
	}
}

var usualTimeout = []string{retry.MinTimeout.String()}

func timeoutHeader(timeout time.Duration) []string {
	if timeout == retry.MinTimeout {
		return usualTimeout
	}
	return []string{max(timeout, time.Millisecond).Round(time.Millisecond).String()}
}

// exchange sends a message, and waits for the reply until ctx ends or the connection breaks. It calls cancel before it returns.
func (c *Conn) exchange(ctx context.Context, cancel context.CancelFunc, m *nats.Msg) (*nats.Msg, error) {
	defer cancel()
	if s := c.dialer.current(); s != nil && s.backlogged() && m.Subject != api.SubjectLeaseKeepAlive {
		return nil, errBacklog
	}
	defer context.AfterFunc(c.Current(), cancel)()
	open := !c.nc.IsClosed()
	reply, err := c.requestOn(ctx, c.nc, m)
	if open && errors.Is(err, nats.ErrConnectionClosed) {
		return nil, nats.ErrDisconnected // the connection was closed meanwhile, so the message may have been sent
	}
	return reply, err
}

// RequestMsg sends a message once, and waits for its reply until ctx ends.
func (c *Conn) RequestMsg(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if c.config.Node != nil {
		if reply, err := c.config.Node.Answer(ctx, m, nil); !errors.Is(err, nats.ErrNoResponders) {
			return reply, err
		}
	}
	return c.requestOn(ctx, c.nc, m)
}

// requestOn sends a request, with the subject prefix. If the connection's maximum payload is below that of the nodes, it asks for
// a reply that fits. It refuses a request that is too large for the nodes, even if the connected NATS server would accept it.
func (c *Conn) requestOn(ctx context.Context, nc *nats.Conn, m *nats.Msg) (*nats.Msg, error) {
	prefix, limit := c.config.Prefix, c.maxPayload()
	switch {
	case prefix.Err != nil:
		return nil, prefix.Err
	case len(m.Data) > limit:
		return nil, nats.ErrMaxPayload
	}
	header := m.Header
	if limit < api.MaxPayloadBytes {
		header = withReplyLimit(header, min(limit, api.ReplyMaxBytes(header)))
	}
	return nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: prefix.Text + m.Subject, Header: header, Data: m.Data})
}

func withReplyLimit(h nats.Header, bytes int) nats.Header {
	limited := make(nats.Header, len(h)+1)
	maps.Copy(limited, h)
	limited[api.HeaderReplyMaxBytes] = []string{strconv.Itoa(bytes)}
	return limited
}

// maxPayload is the size of the largest message that both the connection and the nodes take.
func (c *Conn) maxPayload() int {
	if n := c.nc.MaxPayload(); n > 0 { // 0 before the first connection
		return min(int(n), api.PayloadBytes(api.RequestBytesCeiling))
	}
	return api.MaxPayloadBytes
}
