package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// exchangeWithLeases is exchange. In a case with keysHaveLeases, etcd's keys-only ranges are answered
// as before etcd 3.7, which omits their leases: by a full range whose values are then removed.
func (r *run) exchangeWithLeases(ctx context.Context, method protoreflect.MethodDescriptor, req proto.Message) (proto.Message, error) {
	if !r.real || !r.keysHaveLeases {
		return r.exchange(ctx, method, req)
	}
	full := proto.Clone(req)
	askForValues(full)
	resp, err := r.exchange(ctx, method, full)
	if err == nil {
		removeValues(req, resp)
	}
	return resp, err
}

func askForValues(req proto.Message) {
	switch req := req.(type) {
	case *pb.RangeRequest:
		if req != nil {
			req.KeysOnly = false
		}
	case *pb.TxnRequest:
		for _, op := range append(req.GetSuccess(), req.GetFailure()...) {
			askForValues(op.GetRequestRange())
			askForValues(op.GetRequestTxn())
		}
	}
}

func removeValues(req, resp proto.Message) {
	switch resp := resp.(type) {
	case *pb.RangeStreamResponse:
		removeValues(req, resp.GetRangeResponse())
	case *pb.RangeResponse:
		for _, kv := range resp.GetKvs() {
			if req.(*pb.RangeRequest).GetKeysOnly() {
				kv.Value = nil
			}
		}
	case *pb.TxnResponse:
		ops := req.(*pb.TxnRequest).GetFailure()
		if resp.GetSucceeded() {
			ops = req.(*pb.TxnRequest).GetSuccess()
		}
		for i, op := range resp.GetResponses() {
			removeValues(ops[i].GetRequestRange(), op.GetResponseRange())
			removeValues(ops[i].GetRequestTxn(), op.GetResponseTxn())
		}
	}
}
