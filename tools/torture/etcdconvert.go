//go:build linux

package main

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Requests are drawn and recorded in the checker's messages. Here they become
// what etcd's client sends, and its answers become the checker's.

func operation(req proto.Message) clientv3.Op {
	switch r := req.(type) {
	case *kvpb.RangeRequest:
		return clientv3.OpGet(string(r.Key), rangeOptions(r)...)
	case *kvpb.PutRequest:
		return clientv3.OpPut(string(r.Key), string(r.Value), previous(r.PrevKv)...)
	case *kvpb.DeleteRangeRequest:
		return clientv3.OpDelete(string(r.Key), append(previous(r.PrevKv), within(r.RangeEnd)...)...)
	case *kvpb.TxnRequest:
		var compares []clientv3.Cmp
		for _, c := range r.Compare {
			compares = append(compares, compare(c))
		}
		return clientv3.OpTxn(compares, operations(r.Success), operations(r.Failure))
	}
	panic(fmt.Sprintf("%T is not sent as an operation", req))
}

func operations(list []*kvpb.RequestOp) (ops []clientv3.Op) {
	for _, op := range list {
		switch op := op.Request.(type) {
		case *kvpb.RequestOp_Range:
			ops = append(ops, operation(op.Range))
		case *kvpb.RequestOp_Put:
			ops = append(ops, operation(op.Put))
		case *kvpb.RequestOp_DeleteRange:
			ops = append(ops, operation(op.DeleteRange))
		case *kvpb.RequestOp_Txn:
			ops = append(ops, operation(op.Txn))
		}
	}
	return ops
}

func previous(wanted bool) []clientv3.OpOption {
	if !wanted {
		return nil
	}
	return []clientv3.OpOption{clientv3.WithPrevKV()}
}

func within(end []byte) []clientv3.OpOption {
	if len(end) == 0 {
		return nil
	}
	return []clientv3.OpOption{clientv3.WithRange(string(end))}
}

func rangeOptions(r *kvpb.RangeRequest) []clientv3.OpOption {
	opts := append(within(r.RangeEnd), clientv3.WithLimit(r.Limit), clientv3.WithRev(r.Revision))
	if r.SortOrder != kvpb.RangeRequest_NONE {
		opts = append(opts, clientv3.WithSort(clientv3.SortTarget(r.SortTarget), clientv3.SortOrder(r.SortOrder)))
	}
	if r.Serializable {
		opts = append(opts, clientv3.WithSerializable())
	}
	if r.KeysOnly {
		opts = append(opts, clientv3.WithKeysOnly())
	}
	if r.CountOnly {
		opts = append(opts, clientv3.WithCountOnly())
	}
	return opts
}

func compare(c *kvpb.Compare) clientv3.Cmp {
	of := map[kvpb.Compare_Target]func(string) clientv3.Cmp{
		kvpb.Compare_MOD: clientv3.ModRevision, kvpb.Compare_CREATE: clientv3.CreateRevision, kvpb.Compare_VERSION: clientv3.Version,
	}[c.Target]
	return clientv3.Compare(of(string(c.Key)), map[kvpb.Compare_Result]string{kvpb.Compare_EQUAL: "=", kvpb.Compare_LESS: "<"}[c.Result], c.Number)
}

func fromEtcd(r clientv3.OpResponse) proto.Message {
	switch {
	case r.Get() != nil:
		return rangeAnswer((*pb.RangeResponse)(r.Get()))
	case r.Put() != nil:
		return &kvpb.PutResponse{Revision: r.Put().Header.GetRevision(), PrevKv: keyValue(r.Put().PrevKv)}
	case r.Del() != nil:
		return deleteAnswer((*pb.DeleteRangeResponse)(r.Del()))
	}
	return txnAnswer((*pb.TxnResponse)(r.Txn()))
}

func rangeAnswer(r *pb.RangeResponse) *kvpb.RangeResponse {
	return &kvpb.RangeResponse{Revision: r.Header.GetRevision(), Kvs: keyValues(r.Kvs), More: r.More, Count: r.Count}
}

func deleteAnswer(r *pb.DeleteRangeResponse) *kvpb.DeleteRangeResponse {
	return &kvpb.DeleteRangeResponse{Revision: r.Header.GetRevision(), Deleted: r.Deleted, PrevKvs: keyValues(r.PrevKvs)}
}

func txnAnswer(r *pb.TxnResponse) *kvpb.TxnResponse {
	to := &kvpb.TxnResponse{Revision: r.Header.GetRevision(), Succeeded: r.Succeeded}
	for _, op := range r.Responses {
		one := &kvpb.ResponseOp{}
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			one.Response = &kvpb.ResponseOp_Range{Range: rangeAnswer(op.ResponseRange)}
		case *pb.ResponseOp_ResponsePut:
			one.Response = &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{PrevKv: keyValue(op.ResponsePut.PrevKv)}}
		case *pb.ResponseOp_ResponseDeleteRange:
			one.Response = &kvpb.ResponseOp_DeleteRange{DeleteRange: deleteAnswer(op.ResponseDeleteRange)}
		case *pb.ResponseOp_ResponseTxn:
			one.Response = &kvpb.ResponseOp_Txn{Txn: txnAnswer(op.ResponseTxn)}
		}
		to.Responses = append(to.Responses, one)
	}
	return to
}

func keyValue(kv *mvccpb.KeyValue) *kvpb.KeyValue {
	if kv == nil {
		return nil
	}
	return &kvpb.KeyValue{Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
}

func keyValues(list []*mvccpb.KeyValue) (kvs []*kvpb.KeyValue) {
	for _, kv := range list {
		kvs = append(kvs, keyValue(kv))
	}
	return kvs
}
