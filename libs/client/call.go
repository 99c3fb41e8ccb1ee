package client

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/ops"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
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
	reply, err := c.do(ctx, request{subject: m.Subject, header: m.Header, body: m.Data, write: op.Has(ops.Write), noNote: !kvpb.TakesNote(op.Request), once: op.Has(ops.Once)})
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
	if err := proto.Unmarshal(reply.Data, resp); err != nil {
		return nil, api.Errorf(api.KindInternal, "%s: the reply is not a %T: %v", subject, resp, err)
	}
	return reply.Header, nil
}

func (c *Client) ask(ctx context.Context, subject, msgID string, req proto.Message) (*nats.Msg, error) {
	body, err := proto.Marshal(req)
	if err != nil {
		return nil, api.Errorf(api.KindBadRequest, "%s: %v", subject, err)
	}
	r := request{subject: subject, body: body, write: writes(req), noNote: !kvpb.TakesNote(req), slow: slow(req), wait: waits(req), once: ops.Of(req).Has(ops.Once)}
	r.values = writesAndReturnsValues(req)
	r.header = nats.Header{api.HeaderContentType: {api.ContentProtobuf}}
	if msgID != "" {
		r.header.Set(api.HeaderMsgID, msgID)
	}
	return c.do(ctx, r)
}

// writes tells whether a request may change the store.
func writes(req proto.Message) bool {
	if txn, ok := req.(*kvpb.TxnRequest); ok {
		return anyWrites(txn.GetSuccess()) || anyWrites(txn.GetFailure())
	}
	return ops.Of(req).Has(ops.Write)
}

func anyWrites(ops []*kvpb.RequestOp) bool {
	for _, op := range ops {
		switch op := op.GetRequest().(type) {
		case *kvpb.RequestOp_Put, *kvpb.RequestOp_DeleteRange:
			return true
		case *kvpb.RequestOp_Txn:
			if writes(op.Txn) {
				return true
			}
		}
	}
	return false
}

// waits is how long the server may keep a request before it answers.
func waits(req proto.Message) time.Duration {
	if req, ok := req.(interface{ GetWaitMillis() int64 }); ok {
		return millis(req.GetWaitMillis())
	}
	return 0
}

// slow tells whether a request's answer may take long.
func slow(req proto.Message) bool {
	if req, ok := req.(*kvpb.RangeRequest); ok {
		return len(req.GetRangeEnd()) > 0
	}
	return !ops.Of(req).Has(ops.Quick)
}
