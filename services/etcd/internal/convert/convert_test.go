package convert

import (
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// TestNoFieldIsForgotten sets each field alone and looks for it under the same
// name on the other side. A field that etcd or the store adds fails here.
func TestNoFieldIsForgotten(t *testing.T) {
	for _, c := range []struct {
		from    proto.Message
		convert func(proto.Message) proto.Message
		not     string // fields that have no counterpart, or another name
	}{
		{&pb.RangeRequest{}, func(m proto.Message) proto.Message { return RangeRequest(m.(*pb.RangeRequest)) }, ""},
		{&pb.PutRequest{}, func(m proto.Message) proto.Message { return putRequest(m.(*pb.PutRequest)) }, ""},
		{&pb.DeleteRangeRequest{}, func(m proto.Message) proto.Message { return DeleteRequest(m.(*pb.DeleteRangeRequest)) }, ""},
		{&kvpb.KeyValue{}, func(m proto.Message) proto.Message { return keyValue(m.(*kvpb.KeyValue)) }, "ttl_millis own_ttl_millis time_nanos author note bucket_owned folder"},
	} {
		fields := c.from.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			field := fields.Get(i)
			if slices.Contains(strings.Fields(c.not), string(field.Name())) {
				continue
			}
			from := proto.Clone(c.from).ProtoReflect()
			value := map[protoreflect.Kind]any{protoreflect.BytesKind: []byte("x"), protoreflect.Int64Kind: int64(7),
				protoreflect.BoolKind: true, protoreflect.EnumKind: protoreflect.EnumNumber(2)}[field.Kind()]
			from.Set(field, protoreflect.ValueOf(value))
			to := c.convert(from.Interface()).ProtoReflect()
			same := to.Descriptor().Fields().ByName(field.Name())
			if same == nil || !to.Get(same).Equal(from.Get(field)) {
				t.Errorf("%s is lost", field.FullName())
			}
		}
	}
}

func TestCompares(t *testing.T) {
	all := []*pb.Compare{
		{Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 7}},
		{Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 7}},
		{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: 7}},
		{Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: 7}},
	}
	for i, c := range all {
		c.Key, c.RangeEnd, c.Result = []byte("k"), []byte("l"), pb.Compare_LESS
		want := &kvpb.Compare{Key: c.Key, RangeEnd: c.RangeEnd, Result: kvpb.Compare_LESS, Target: kvpb.Compare_Target(c.Target), Number: 7}
		if got := compare(c); !proto.Equal(got, want) {
			t.Errorf("%v became %v", c, got)
		}
		// An operand of another target counts as none.
		c.TargetUnion, want.Number = all[(i+1)%len(all)].TargetUnion, 0
		if i < len(all)-1 && !proto.Equal(compare(c), want) {
			t.Errorf("%v became %v", c, compare(c))
		}
	}
	value := &pb.Compare{Key: []byte("k"), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte("v")}}
	if got := compare(value); string(got.Value) != "v" || got.Target != kvpb.Compare_VALUE {
		t.Errorf("%v became %v", value, got)
	}
}

// What etcd takes for nothing must not reach the store, which refuses it.
func TestNegativeNumbers(t *testing.T) {
	got := RangeRequest(&pb.RangeRequest{Limit: -1, Revision: -1, MinModRevision: -1, MinCreateRevision: -1})
	if !proto.Equal(got, &kvpb.RangeRequest{}) {
		t.Errorf("%v", got)
	}
	for _, r := range []*pb.RangeRequest{{MaxModRevision: -1}, {MaxCreateRevision: -1}} {
		if got := RangeRequest(r); !proto.Equal(got, &kvpb.RangeRequest{CountOnly: true}) {
			t.Errorf("%v became %v", r, got)
		}
	}
}

// FuzzTxn converts any transaction that passes the checks, and the answer that
// its shape asks for.
func FuzzTxn(f *testing.F) {
	k := []byte("k")
	for _, r := range []*pb.TxnRequest{
		{},
		{Compare: []*pb.Compare{{Key: k, TargetUnion: &pb.Compare_Version{Version: 1}}}, Success: []*pb.RequestOp{putOp(&pb.PutRequest{Key: k, Value: k})}},
		{Failure: []*pb.RequestOp{
			rangeOp(&pb.RangeRequest{Key: k, RangeEnd: k, Limit: 1, SortTarget: pb.RangeRequest_VALUE, KeysOnly: true}),
			txnOp(&pb.TxnRequest{Failure: []*pb.RequestOp{deleteOp(&pb.DeleteRangeRequest{Key: k})}}),
		}},
	} {
		b, err := proto.Marshal(r)
		must.OK(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := new(pb.TxnRequest)
		if proto.Unmarshal(b, r) != nil || CheckTxn(r, api.MaxTxnOps) != nil {
			return
		}
		to := TxnRequest(r)
		if len(to.Compare) != len(r.Compare) || len(to.Success) != len(r.Success) || ReadOnly(r) == (hasPuts(to.Success) || hasPuts(to.Failure)) {
			t.Fatalf("%v became %v", r, to)
		}
		sameShape(t, r.Failure, TxnResponse(r, answerTo(to)).Responses)
	})
}

func hasPuts(ops []*kvpb.RequestOp) bool {
	return slices.ContainsFunc(ops, func(op *kvpb.RequestOp) bool {
		return op.GetPut() != nil || op.GetDeleteRange() != nil || hasPuts(op.GetTxn().GetSuccess()) || hasPuts(op.GetTxn().GetFailure())
	})
}

// answerTo is an answer of the store to a transaction whose compares fail.
func answerTo(r *kvpb.TxnRequest) *kvpb.TxnResponse {
	resp := &kvpb.TxnResponse{}
	for _, op := range r.Failure {
		result := &kvpb.ResponseOp{}
		kvs := []*kvpb.KeyValue{{Key: []byte("b"), Value: []byte("1")}, {Key: []byte("c"), Value: []byte("0")}}
		switch op.Request.(type) {
		case *kvpb.RequestOp_Range:
			result.Response = &kvpb.ResponseOp_Range{Range: &kvpb.RangeResponse{Kvs: kvs}}
		case *kvpb.RequestOp_Put:
			result.Response = &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{PrevKv: kvs[0]}}
		case *kvpb.RequestOp_DeleteRange:
			result.Response = &kvpb.ResponseOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeResponse{PrevKvs: kvs}}
		case *kvpb.RequestOp_Txn:
			result.Response = &kvpb.ResponseOp_Txn{Txn: answerTo(op.GetTxn())}
		}
		resp.Responses = append(resp.Responses, result)
	}
	return resp
}

func sameShape(t *testing.T, ops []*pb.RequestOp, results []*pb.ResponseOp) {
	if len(ops) != len(results) {
		t.Fatalf("%d operations have %d results", len(ops), len(results))
	}
	for i, op := range ops {
		result := results[i]
		ok := op.GetRequestRange() != nil && result.GetResponseRange() != nil ||
			op.GetRequestPut() != nil && string(result.GetResponsePut().PrevKv.Key) == "b" ||
			op.GetRequestDeleteRange() != nil && len(result.GetResponseDeleteRange().PrevKvs) == 2
		if nested := op.GetRequestTxn(); nested != nil {
			sameShape(t, nested.Failure, result.GetResponseTxn().GetResponses())
		} else if !ok {
			t.Fatalf("%v has the result %v", op, result)
		}
	}
}

// TestFinish is what is left to do with the answer to a range.
func TestFinish(t *testing.T) {
	kvs := func() []*mvccpb.KeyValue {
		return []*mvccpb.KeyValue{
			{Key: []byte("a"), Value: []byte("1"), Version: 2, Lease: 5},
			{Key: []byte("b"), Value: []byte("0"), Version: 2},
			{Key: []byte("c"), Value: []byte("2"), Version: 1},
		}
	}
	for name, c := range map[string]struct {
		r     *pb.RangeRequest
		sorts bool
		want  string
	}{
		"as it came":             {&pb.RangeRequest{}, false, "abc"},
		"ascending, ties by key": {&pb.RangeRequest{SortTarget: pb.RangeRequest_VERSION}, true, "cab"},
		"descending as well":     {&pb.RangeRequest{SortTarget: pb.RangeRequest_VERSION, SortOrder: pb.RangeRequest_DESCEND}, true, "abc"},
		"by a value":             {&pb.RangeRequest{SortTarget: pb.RangeRequest_VALUE, KeysOnly: true}, true, "bac"},
		"cut":                    {&pb.RangeRequest{SortTarget: pb.RangeRequest_VALUE, Limit: 2}, true, "ba+"},
		"not cut":                {&pb.RangeRequest{SortTarget: pb.RangeRequest_VALUE, Limit: 3}, true, "bac"},
	} {
		resp := Finish(c.r, &pb.RangeResponse{Kvs: kvs()}, c.sorts)
		got := ""
		for _, kv := range resp.Kvs {
			got += string(kv.Key)
			if c.r.KeysOnly != (kv.Value == nil) {
				t.Errorf("%s: %v", name, kv)
			}
			if string(kv.Key) == "a" && kv.Lease != 5 {
				t.Errorf("%s: the lease is gone", name)
			}
		}
		if resp.More {
			got += "+"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if resp := Finish(&pb.RangeRequest{KeysOnly: true}, &pb.RangeResponse{Kvs: kvs()}, false); resp.Kvs[0].Lease != 5 {
		t.Error("a keys-only range has no lease")
	}
}
