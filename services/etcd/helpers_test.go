package etcd

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// compactedText is the text of etcd's error for a compacted revision.
const compactedText = "OutOfRange etcdserver: mvcc: required revision has been compacted"

func text(err error) string {
	s := status.Convert(err)
	return fmt.Sprint(s.Code(), " ", s.Message())
}

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func putOp(r *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
}

// putOfSize is a put whose message has so many bytes.
func putOfSize(n int) *pb.PutRequest {
	r := &pb.PutRequest{Key: []byte("k"), Value: make([]byte, n)}
	r.Value = r.Value[:2*n-proto.Size(r)]
	return r
}

// fakeStore is a store whose only node answers as told.
func fakeStore(t testing.TB, told testkit.Answers) *upstream.Store {
	t.Helper()
	s := &upstream.Store{Client: testkit.Connect(t, told)}
	must.OK(t, must.Err(s.Status(t.Context(), "")))
	return s
}
