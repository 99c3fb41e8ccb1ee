package client

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// encode returns the request for a message of the contract.
func encode(subject string, req proto.Message) (transport.Request, error) {
	body, err := proto.Marshal(req)
	if err != nil {
		return transport.Request{}, api.Errorf(api.KindBadRequest, "%s: %v", subject, err)
	}
	return transport.Request{
		Subject: subject, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Body: body,
		Write: writes(req), Values: writesAndReturnsValues(req), Slow: slow(req), Wait: waits(req), Once: ops.Of(req).Has(ops.Once),
	}, nil
}

func decode(subject string, reply *nats.Msg, resp proto.Message) error {
	if err := proto.Unmarshal(reply.Data, resp); err != nil {
		return api.Errorf(api.KindInternal, "%s: the reply is not a %T: %v", subject, resp, err)
	}
	return nil
}

// addContext adds the user, the trace and the store of a context to a request.
func addContext(ctx context.Context, r *transport.Request) {
	if r.Header == nil {
		r.Header = nats.Header{}
	}
	act(ctx, r.Header)
	trace(ctx, r.Header)
	if p := pinOf(ctx); p != nil {
		r.Store = p.checkReply
	}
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
