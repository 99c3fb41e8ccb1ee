package main_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	etcd "go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Random transactions and compactions get the same answers from our state machine
// as from etcd's own code.
func TestSemanticsAreEtcds(t *testing.T) {
	compared := 0
	for seed := range uint64(150) {
		p := newPair(t, seed)
		for range 120 {
			if p.IntN(25) == 0 {
				p.compact()
			} else if p.transact() {
				compared++
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
	}
	if compared < 5000 {
		t.Errorf("%d transactions were compared", compared)
	}
}

// pair is the same store twice, and draws what is asked of both.
type pair struct {
	*rand.Rand
	t      *testing.T
	ours   *mvcc.Machine
	theirs etcd.KV
}

func newPair(t *testing.T, seed uint64) *pair {
	disk := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(t.TempDir(), "db"))
	theirs := etcd.New(zap.NewNop(), disk, &lease.FakeLessor{}, etcd.StoreConfig{})
	t.Cleanup(func() { theirs.Close(); disk.Close() })
	ours, err := mvcc.Open(memstore.New(nil).State(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return &pair{rand.New(rand.NewPCG(seed, 1)), t, ours, theirs}
}

func (p *pair) revision() int64 { return p.ours.Published().Revision }

func (p *pair) apply(c *command.Command) mvcc.Result {
	done, err := p.ours.Apply([]mvcc.Entry{{Index: p.ours.Published().Index + 1, Commands: []*command.Command{c}}})
	if err != nil {
		p.t.Fatal(err)
	}
	return done.Results[0][0]
}

func (p *pair) compact() {
	to := 1 + p.Int64N(p.revision()+2)
	_, err := p.theirs.Compact(traceutil.TODO(), to)
	r := p.apply(&command.Command{Op: &command.Command_Compact{Compact: &kvpb.CompactRequest{Revision: to}}})
	if kinds[fmt.Sprint(err)] != api.KindOf(asError(r.Err)) {
		p.t.Errorf("compaction to %d: etcd says %v, we %v", to, err, r.Err)
	}
}

// kinds are ours for etcd's errors.
var kinds = map[string]api.Kind{
	"<nil>":                     "",
	"etcdserver: key not found": api.KindNotFound,
	etcd.ErrCompacted.Error():   api.KindCompacted,
	etcd.ErrFutureRev.Error():   api.KindFutureRevision,
}

// transact reports whether the transaction had an answer to compare.
func (p *pair) transact() bool {
	ask := p.txn(2)
	c := &command.Command{Op: &command.Command_Txn{Txn: ask}}
	if mvcc.Check(c) != nil || mvcc.RequireVersion7(nil, c) != nil {
		return false // a key is written twice: tests/etcd compares which of those transactions are accepted
	}
	want, _, wantErr := txn.Txn(context.Background(), zap.NewNop(), translated(ask), false, p.theirs, &lease.FakeLessor{}, false)
	var got *kvpb.TxnResponse
	var err error
	if mvcc.ReadOnly(ask) {
		got, err = p.ours.Published().Txn(ask)
	} else if r := p.apply(c); r.Err != nil {
		err = r.Err
	} else {
		got = r.Response.(*kvpb.TxnResponse)
	}
	if wantErr != nil || err != nil {
		if kinds[fmt.Sprint(wantErr)] != api.KindOf(err) {
			p.t.Errorf("%v\netcd fails with %v, we with %v", ask, wantErr, err)
		}
		return false
	}
	if strip(got); !proto.Equal(got, answer(want)) {
		p.t.Errorf("%v\netcd answers %v\nwe answer    %v", ask, answer(want), got)
	}
	return true
}

func asError(e *api.Error) error {
	if e == nil {
		return nil
	}
	return e
}

func (p *pair) key() []byte { return []byte{byte('a' + p.IntN(6))} }

func (p *pair) end() []byte {
	return [][]byte{nil, nil, {0}, {byte('a' + p.IntN(8))}, {byte('a' + p.IntN(8))}}[p.IntN(5)]
}

func (p *pair) txn(depth int) *kvpb.TxnRequest {
	t := &kvpb.TxnRequest{}
	for range p.IntN(3) {
		c := &kvpb.Compare{Key: p.key(), RangeEnd: p.end(), Target: kvpb.Compare_Target(p.IntN(5)), Result: kvpb.Compare_Result(p.IntN(4))}
		if c.Target == kvpb.Compare_VALUE {
			c.Value = p.value()
		} else {
			c.Number = p.Int64N(1 + p.Int64N(p.revision()+1))
		}
		t.Compare = append(t.Compare, c)
	}
	for _, ops := range []*[]*kvpb.RequestOp{&t.Success, &t.Failure} {
		for range p.IntN(4) {
			*ops = append(*ops, p.op(depth))
		}
	}
	return t
}

func (p *pair) op(depth int) *kvpb.RequestOp {
	switch n := p.IntN(8); {
	case n < 2:
		r := &kvpb.PutRequest{Key: p.key(), PrevKv: p.IntN(2) == 0, IgnoreLease: p.IntN(6) == 0}
		if r.IgnoreValue = p.IntN(6) == 0; !r.IgnoreValue {
			r.Value = p.value()
		}
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: r}}
	case n < 3:
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeRequest{Key: p.key(), RangeEnd: p.end(), PrevKv: p.IntN(2) == 0}}}
	case n < 5 && depth > 0:
		return &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: p.txn(depth - 1)}}
	}
	return &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: p.ranges()}}
}

func (p *pair) value() []byte { return []byte{byte('0' + p.IntN(10))} }

func (p *pair) ranges() *kvpb.RangeRequest {
	r := &kvpb.RangeRequest{Key: p.key(), RangeEnd: p.end(), KeysOnly: p.IntN(4) == 0, CountOnly: p.IntN(6) == 0,
		SortOrder: kvpb.RangeRequest_SortOrder(p.IntN(3)), SortTarget: kvpb.RangeRequest_SortTarget(p.IntN(5))}
	if p.IntN(8) == 0 {
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	}
	// A deviation that package mvcc documents: etcd cuts before it sorts.
	if r.SortOrder != kvpb.RangeRequest_NONE || r.SortTarget == kvpb.RangeRequest_KEY {
		r.Limit = p.Int64N(5)
	}
	for _, n := range []*int64{&r.Revision, &r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
		if p.IntN(5) == 0 {
			*n = p.Int64N(p.revision() + 2)
		}
	}
	return r
}

// translated is a transaction in etcd's messages. All but compares have the same
// fields, numbers included.
func translated(t *kvpb.TxnRequest) *pb.TxnRequest {
	out := &pb.TxnRequest{}
	for _, c := range t.Compare {
		e := &pb.Compare{Key: c.Key, RangeEnd: c.RangeEnd, Result: pb.Compare_CompareResult(c.Result), Target: pb.Compare_CompareTarget(c.Target)}
		switch c.Target {
		case kvpb.Compare_VERSION:
			e.TargetUnion = &pb.Compare_Version{Version: c.Number}
		case kvpb.Compare_CREATE:
			e.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: c.Number}
		case kvpb.Compare_MOD:
			e.TargetUnion = &pb.Compare_ModRevision{ModRevision: c.Number}
		case kvpb.Compare_LEASE:
			e.TargetUnion = &pb.Compare_Lease{Lease: c.Number}
		case kvpb.Compare_VALUE:
			e.TargetUnion = &pb.Compare_Value{Value: c.Value}
		}
		out.Compare = append(out.Compare, e)
	}
	ops := func(list []*kvpb.RequestOp) (out []*pb.RequestOp) {
		for _, op := range list {
			e := &pb.RequestOp{}
			if nested := op.GetTxn(); nested != nil {
				e.Request = &pb.RequestOp_RequestTxn{RequestTxn: translated(nested)}
			} else if data, err := proto.Marshal(op); err != nil || proto.Unmarshal(data, e) != nil {
				panic("the messages have other fields")
			}
			out = append(out, e)
		}
		return out
	}
	out.Success, out.Failure = ops(t.Success), ops(t.Failure)
	return out
}

// answer is etcd's answer in our messages.
func answer(t *pb.TxnResponse) *kvpb.TxnResponse {
	out := &kvpb.TxnResponse{Succeeded: t.Succeeded, Revision: t.Header.GetRevision()}
	for _, r := range t.Responses {
		e := &kvpb.ResponseOp{}
		switch r := r.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			page := r.ResponseRange
			e.Response = &kvpb.ResponseOp_Range{Range: &kvpb.RangeResponse{Revision: page.Header.GetRevision(), Kvs: keyValues(page.Kvs...), More: page.More, Count: page.Count}}
		case *pb.ResponseOp_ResponsePut:
			put := &kvpb.PutResponse{Revision: r.ResponsePut.Header.GetRevision()}
			if prev := r.ResponsePut.PrevKv; prev != nil {
				put.PrevKv = keyValues(prev)[0]
			}
			e.Response = &kvpb.ResponseOp_Put{Put: put}
		case *pb.ResponseOp_ResponseDeleteRange:
			d := r.ResponseDeleteRange
			e.Response = &kvpb.ResponseOp_DeleteRange{DeleteRange: &kvpb.DeleteRangeResponse{Revision: d.Header.GetRevision(), Deleted: d.Deleted, PrevKvs: keyValues(d.PrevKvs...)}}
		case *pb.ResponseOp_ResponseTxn:
			e.Response = &kvpb.ResponseOp_Txn{Txn: answer(r.ResponseTxn)}
		}
		out.Responses = append(out.Responses, e)
	}
	return out
}

func keyValues(list ...*mvccpb.KeyValue) (out []*kvpb.KeyValue) {
	for _, kv := range list {
		out = append(out, &kvpb.KeyValue{Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease})
	}
	return out
}

// strip takes from an answer of ours what etcd's does not have.
func strip(t *kvpb.TxnResponse) {
	for _, r := range t.Responses {
		if put := r.GetPut(); put != nil {
			put.Kv = nil
		}
		if nested := r.GetTxn(); nested != nil {
			nested.Revision = 0
			strip(nested)
		}
	}
}
