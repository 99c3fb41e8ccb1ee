// Package convert translates requests, responses and errors between etcd's API and
// Kvorum's protocol, and validates requests as etcd does. It has no state and does no I/O.
package convert

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Messages are converted field by field. Keys and values are shared, not copied. Requests must already have been validated (see
// check.go).

// RangeRequest converts a range request.
func RangeRequest(r *pb.RangeRequest) *kvpb.RangeRequest {
	return &kvpb.RangeRequest{
		Key: r.Key, RangeEnd: r.RangeEnd,
		Limit: max(r.Limit, 0), Revision: max(r.Revision, 0), // etcd treats negative values as unset
		SortOrder: kvpb.RangeRequest_SortOrder(r.SortOrder), SortTarget: kvpb.RangeRequest_SortTarget(r.SortTarget),
		Serializable: r.Serializable, KeysOnly: r.KeysOnly,
		// A negative maximum revision filters out every key, but etcd still returns the count.
		CountOnly:      r.CountOnly || r.MaxModRevision < 0 || r.MaxCreateRevision < 0,
		MinModRevision: max(r.MinModRevision, 0), MaxModRevision: max(r.MaxModRevision, 0),
		MinCreateRevision: max(r.MinCreateRevision, 0), MaxCreateRevision: max(r.MaxCreateRevision, 0),
	}
}

func putRequest(r *pb.PutRequest) *kvpb.PutRequest {
	return &kvpb.PutRequest{
		Key: r.Key, Value: r.Value, Lease: r.Lease,
		PrevKv: r.PrevKv, IgnoreValue: r.IgnoreValue, IgnoreLease: r.IgnoreLease,
	}
}

// DeleteRequest converts a delete request.
func DeleteRequest(r *pb.DeleteRangeRequest) *kvpb.DeleteRangeRequest {
	return &kvpb.DeleteRangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, PrevKv: r.PrevKv}
}

// TxnRequest converts a transaction.
func TxnRequest(r *pb.TxnRequest) *kvpb.TxnRequest {
	t := &kvpb.TxnRequest{Success: requestOps(r.Success), Failure: requestOps(r.Failure)}
	t.Compare = make([]*kvpb.Compare, len(r.Compare))
	for i, c := range r.Compare {
		t.Compare[i] = compare(c)
	}
	return t
}

// compare converts a comparison. An operand that does not match the target is treated as zero.
func compare(c *pb.Compare) *kvpb.Compare {
	to := &kvpb.Compare{
		Result: kvpb.Compare_Result(c.Result), Target: kvpb.Compare_Target(c.Target),
		Key: c.Key, RangeEnd: c.RangeEnd,
	}
	switch c.Target {
	case pb.Compare_VERSION:
		to.Number = c.GetVersion()
	case pb.Compare_CREATE:
		to.Number = c.GetCreateRevision()
	case pb.Compare_MOD:
		to.Number = c.GetModRevision()
	case pb.Compare_LEASE:
		to.Number = c.GetLease()
	case pb.Compare_VALUE:
		to.Value = c.GetValue()
	}
	return to
}

func requestOps(ops []*pb.RequestOp) []*kvpb.RequestOp {
	list := make([]*kvpb.RequestOp, len(ops))
	for i, op := range ops {
		list[i] = requestOp(op)
	}
	return list
}

func requestOp(op *pb.RequestOp) *kvpb.RequestOp {
	switch op := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		r := RangeRequest(op.RequestRange)
		if CutsFirst(op.RequestRange) {
			r = ByKeys(op.RequestRange)
		}
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: r}}
	case *pb.RequestOp_RequestPut:
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: putRequest(op.RequestPut)}}
	case *pb.RequestOp_RequestDeleteRange:
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: DeleteRequest(op.RequestDeleteRange)}}
	case *pb.RequestOp_RequestTxn:
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: TxnRequest(op.RequestTxn)}}
	}
	return &kvpb.RequestOp{}
}

func keyValue(kv *kvpb.KeyValue) *mvccpb.KeyValue {
	if kv == nil {
		return nil
	}
	return keyValues([]*kvpb.KeyValue{kv})[0]
}

// keyValues converts a list with one allocation for all of it.
func keyValues(kvs []*kvpb.KeyValue) []*mvccpb.KeyValue {
	if len(kvs) == 0 {
		return nil
	}
	list, all := make([]*mvccpb.KeyValue, len(kvs)), make([]mvccpb.KeyValue, len(kvs))
	for i, kv := range kvs {
		to := &all[i]
		to.Key, to.Value, to.Lease = kv.Key, kv.Value, kv.Lease
		to.CreateRevision, to.ModRevision, to.Version = kv.CreateRevision, kv.ModRevision, kv.Version
		list[i] = to
	}
	return list
}

// RevisionHeader returns a header with only a revision.
func RevisionHeader(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: revision}
}

func putResponse(r *kvpb.PutResponse) *pb.PutResponse {
	return &pb.PutResponse{Header: RevisionHeader(r.Revision), PrevKv: keyValue(r.PrevKv)}
}

// DeleteResponse converts the response to a delete.
func DeleteResponse(r *kvpb.DeleteRangeResponse) *pb.DeleteRangeResponse {
	return &pb.DeleteRangeResponse{Header: RevisionHeader(r.Revision), Deleted: r.Deleted, PrevKvs: keyValues(r.PrevKvs)}
}

// TxnResponse converts the answer to a transaction.
func TxnResponse(req *pb.TxnRequest, r *kvpb.TxnResponse) *pb.TxnResponse {
	to := &pb.TxnResponse{Header: &pb.ResponseHeader{}, Succeeded: r.Succeeded, Responses: make([]*pb.ResponseOp, len(r.Responses))}
	ops := Branch(req, r.Succeeded)
	for i, op := range r.Responses {
		to.Responses[i] = responseOp(ops[i], op)
	}
	return to
}

// Branch returns the operations that a transaction has executed.
func Branch(r *pb.TxnRequest, succeeded bool) []*pb.RequestOp {
	if succeeded {
		return r.Success
	}
	return r.Failure
}

func responseOp(req *pb.RequestOp, op *kvpb.ResponseOp) *pb.ResponseOp {
	switch op := op.Response.(type) {
	case *kvpb.ResponseOp_Range:
		resp := &pb.RangeResponse{Header: RevisionHeader(op.Range.Revision), Kvs: keyValues(op.Range.Kvs), More: op.Range.More, Count: op.Range.Count}
		resp = Finish(req.GetRequestRange(), resp, CutsFirst(req.GetRequestRange()))
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: resp}}
	case *kvpb.ResponseOp_Put:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: putResponse(op.Put)}}
	case *kvpb.ResponseOp_DeleteRange:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: DeleteResponse(op.DeleteRange)}}
	case *kvpb.ResponseOp_Txn:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: TxnResponse(req.GetRequestTxn(), op.Txn)}}
	}
	return &pb.ResponseOp{}
}
