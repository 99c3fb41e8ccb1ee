package client

import (
	"maps"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// maxPayload is the size of the largest message that both the connection and the nodes take.
func (c *Client) maxPayload() int {
	if n := c.nc.MaxPayload(); n > 0 { // 0 before the first connection
		return min(int(n), api.PayloadBytes(api.RequestBytesCeiling))
	}
	return api.MaxPayloadBytes
}

// withinPayload returns a request that tells the nodes the connection's limit, if that is below
// theirs. It refuses one that only a hub would take.
func (c *Client) withinPayload(m *nats.Msg) (*nats.Msg, error) {
	limit := c.maxPayload()
	if len(m.Data) > limit {
		return nil, nats.ErrMaxPayload
	}
	if limit >= api.MaxPayloadBytes {
		return m, nil
	}
	h := make(nats.Header, len(m.Header)+1)
	maps.Copy(h, m.Header)
	h[api.HeaderReplyMaxBytes] = []string{strconv.Itoa(limit)}
	return &nats.Msg{Subject: m.Subject, Header: h, Data: m.Data}, nil
}

// returnsResults reports whether a request is a write whose reply can be large. If that reply does
// not fit into its batch, the results are lost: a repeated write gets only a small stored reply.
func (r *request) returnsResults() bool {
	return r.write && r.subject == api.SubjectTxn || r.returnsValues()
}

// returnsValues reports whether a request changes the store and returns values too. It shares no
// message, because a batch's reply may have no room for them.
func (r *request) returnsValues() bool {
	return r.write && (r.values || len(r.header[api.HeaderPrev]) > 0)
}

// writesAndReturnsValues reports whether a request that writes also returns values. The values of
// a branch that only reads do not count, since they can be read again.
func writesAndReturnsValues(req proto.Message) bool {
	switch req := req.(type) {
	case *kvpb.DeleteRangeRequest:
		return req.GetPrevKv()
	case *kvpb.TxnRequest:
		return anyWrites(req.GetSuccess()) && anyValues(req.GetSuccess()) || anyWrites(req.GetFailure()) && anyValues(req.GetFailure())
	}
	return false
}

// anyValues reports whether one of the operations returns values.
func anyValues(ops []*kvpb.RequestOp) bool {
	return slices.ContainsFunc(ops, func(op *kvpb.RequestOp) bool {
		return op.GetRange() != nil || op.GetPut().GetPrevKv() || op.GetDeleteRange().GetPrevKv() ||
			anyValues(op.GetTxn().GetSuccess()) || anyValues(op.GetTxn().GetFailure())
	})
}

// smallReplies reports whether the path is known to carry less than the nodes could send.
func (l *lane) smallReplies() bool { return l.refused.Load() || l.c.maxPayload() < api.MaxPayloadBytes }
