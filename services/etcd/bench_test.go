package etcd

import (
	"context"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// What is measured is the gateway and its client: the answers are made beforehand.
// BenchmarkBare is the least that a request costs.

func always(b *testing.B, m proto.Message) func(*nats.Msg) *nats.Msg {
	said := testkit.Answer(b, m)
	return func(*nats.Msg) *nats.Msg { return said }
}

func BenchmarkBare(b *testing.B) {
	s := fakeStore(b, testkit.Answers{"kv.put.>": always(b, &kvpb.PutResponse{})})
	msg := &nats.Msg{Subject: "kv.put.k", Data: make([]byte, 1024)}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := s.Client.Conn().RequestMsgWithContext(ctx, msg); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkPut(b *testing.B) {
	server := &kv.Server{Store: fakeStore(b, testkit.Answers{"kv.put.>": always(b, &kvpb.PutResponse{})})}
	req := &pb.PutRequest{Key: []byte("/registry/pods/default/web-1"), Value: make([]byte, 1024)}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := server.Put(b.Context(), req); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkTxn is what Kubernetes writes with.
func BenchmarkTxn(b *testing.B) {
	key := []byte("/registry/pods/default/web-1")
	server := &kv.Server{Store: fakeStore(b, testkit.Answers{api.SubjectTxn: always(b, &kvpb.TxnResponse{Succeeded: true, Revision: 12,
		Responses: []*kvpb.ResponseOp{{Response: &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{Revision: 12, Kv: &kvpb.KeyValue{Key: key, ModRevision: 12}}}}}})})}
	req := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: 11}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: make([]byte, 1024)}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := server.Txn(b.Context(), req); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRange(b *testing.B) {
	for _, keys := range []int{1, 500} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			resp := &kvpb.RangeResponse{Revision: 12, Count: int64(keys)}
			for i := range keys {
				resp.Kvs = append(resp.Kvs, &kvpb.KeyValue{Key: fmt.Appendf(nil, "/registry/pods/default/web-%d", i), Value: make([]byte, 1024), CreateRevision: 3, ModRevision: 9, Version: 4})
			}
			server := &kv.Server{Store: fakeStore(b, testkit.Answers{api.SubjectRange: always(b, resp)})}
			req := &pb.RangeRequest{Key: []byte("/registry/pods/"), RangeEnd: []byte("/registry/pods0"), Limit: 500}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := server.Range(b.Context(), req); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
