package client

import (
	"context"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/ops"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// Call sends a message of the contract to one of its subjects, as protobuf, with
// the same repetition as every other call; only a change of the members is not sent
// again after an attempt without an answer, which is ErrTimeout. It is for programs that
// speak in messages themselves, such as gateways; resp is replaced by the answer.
func (c *Client) Call(ctx context.Context, subject string, req, resp proto.Message) error {
	_, err := c.call(ctx, subject, "", req, resp)
	return err
}

// Answerer is the node that answered a call, the Raft term that it was in and the
// store's revision as it told it. All are zero where the watch fan-out answered.
type Answerer struct {
	Node     string
	Term     uint64
	Revision int64
	// ClusterUID identifies the store. It is empty where the node does not tell it.
	ClusterUID string
}

// Exchange is Call that also tells who answered.
func (c *Client) Exchange(ctx context.Context, subject string, req, resp proto.Message) (Answerer, error) {
	header, err := c.call(ctx, subject, "", req, resp)
	if err != nil {
		return Answerer{}, err
	}
	return answererOf(header)
}

// Ask is Exchange that gives the answer as it came.
func (c *Client) Ask(ctx context.Context, subject string, req proto.Message) (*nats.Msg, Answerer, error) {
	reply, err := c.ask(ctx, subject, "", req)
	if err != nil {
		return nil, Answerer{}, err
	}
	from, err := answererOf(reply.Header)
	return reply, from, err
}

// Send is Ask for a request that has its key in the subject and its options in
// headers, which it may change.
func (c *Client) Send(ctx context.Context, m *nats.Msg) (*nats.Msg, Answerer, error) {
	op := ops.Find(m.Subject)
	reply, err := c.do(ctx, transport.Request{Subject: m.Subject, Header: m.Header, Body: m.Data, Write: op.Has(ops.Write), Once: op.Has(ops.Once)}, kvpb.TakesNote(op.Request))
	if err != nil {
		return nil, Answerer{}, err
	}
	from, err := answererOf(reply.Header)
	return reply, from, err
}

func answererOf(h nats.Header) (Answerer, error) {
	if h.Get(api.HeaderTerm) == "" {
		return Answerer{}, nil
	}
	r := reply{header: h}
	from := Answerer{Node: api.ParseHeaderText(h.Get(api.HeaderNode)), Term: uint64(r.number(api.HeaderTerm)), Revision: r.number(api.HeaderRevision)}
	if uid := uidOf(h); uid != api.NoClusterUID {
		from.ClusterUID = uid
	}
	return from, r.err
}

// call is Call with the id of a write, if the caller has one, and with the
// answer's headers.
func (c *Client) call(ctx context.Context, subject, msgID string, req, resp proto.Message) (nats.Header, error) {
	reply, err := c.ask(ctx, subject, msgID, req)
	if err != nil {
		return nil, err
	}
	return reply.Header, decode(subject, reply, resp)
}

func (c *Client) ask(ctx context.Context, subject, msgID string, req proto.Message) (*nats.Msg, error) {
	r, err := encode(subject, req)
	if err != nil {
		return nil, err
	}
	if msgID != "" {
		r.Header.Set(api.HeaderMsgID, msgID)
	}
	return c.do(ctx, r, kvpb.TakesNote(req))
}

// do sends a request with what its context adds. A write gets a message id if it has none.
func (c *Client) do(ctx context.Context, r transport.Request, takesNote bool) (*nats.Msg, error) {
	addContext(ctx, &r)
	if r.Write && takesNote {
		if err := addNote(ctx, r.Header); err != nil {
			return nil, err
		}
	}
	if r.Write && len(r.Header[api.HeaderMsgID]) == 0 {
		r.Header[api.HeaderMsgID] = []string{nuid.Next()}
	}
	return c.conn.Do(ctx, r)
}

// page is Call for one page of a long read, whose size adapts to the connection.
func (c *Client) page(ctx context.Context, subject string, req, resp proto.Message) error {
	_, err := c.tryPage(ctx, subject, req, resp, 0)
	return err
}

// tryPage is page with a limit on the attempts: see transport.Request. uid is that of the store
// that answered or refused.
func (c *Client) tryPage(ctx context.Context, subject string, req, resp proto.Message, attempts int) (uid string, err error) {
	reply, err := c.askPage(ctx, subject, req, attempts)
	if reply == nil {
		return "", err
	}
	if err == nil {
		err = decode(subject, reply, resp)
	}
	return uidOf(reply.Header), err
}

func (c *Client) askPage(ctx context.Context, subject string, req proto.Message, attempts int) (*nats.Msg, error) {
	r, err := encode(subject, req)
	if err != nil {
		return nil, err
	}
	r.Attempts = attempts
	addContext(ctx, &r)
	return c.conn.Page(ctx, r)
}

// RequestMsgWithContext sends a message once and waits for its answer, as nats.Conn does,
// but under the client's SubjectPrefix.
func (c *Client) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if poll, ok := retry.PollOf(ctx); ok { // from package feed
		return c.conn.Poll(ctx, m, poll)
	}
	return c.conn.RequestMsg(ctx, m)
}
