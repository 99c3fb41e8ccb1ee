package etcd

import (
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// Results that the store left out are read as of the transaction's revision, not
// as they are by then.
func TestOmittedResults(t *testing.T) {
	fake := &pagingStore{t: t}
	server := &kv.Server{Store: fakeStore(t, testkit.Answers{api.SubjectRange: fake.answer, api.SubjectTxn: func(*nats.Msg) *nats.Msg {
		return testkit.Answer(t, &kvpb.TxnResponse{Revision: 11, ResultsOmitted: true})
	}})}
	key := []byte("1")
	resp, err := server.Txn(t.Context(), &pb.TxnRequest{
		Success: []*pb.RequestOp{putOp(&pb.PutRequest{Key: key})},
		Failure: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: key, RangeEnd: []byte("2")})},
	})
	if err != nil || keysOf(resp.Responses[0].GetResponseRange()) != numbers(10, 20) {
		t.Fatalf("%v %v", resp, err)
	}
	if asked := fake.asked(); asked[0].Revision != 11 {
		t.Errorf("%v", asked)
	}
}

// A read saw all puts of its transaction or none. One that saw only some cannot be repeated.
func TestOmittedResultsAroundWrites(t *testing.T) {
	from, to := []byte("1"), []byte("2")
	read, put := rangeOp(&pb.RangeRequest{Key: from, RangeEnd: to}), func(key string) *pb.RequestOp { return putOp(&pb.PutRequest{Key: []byte(key)}) }
	del := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: from, RangeEnd: to, PrevKv: true}}}
	for name, c := range map[string]struct {
		ops      []*pb.RequestOp
		revision int64 // at which it is read; 0: it is not
	}{
		"before":             {[]*pb.RequestOp{read, put("a")}, 10},
		"after":              {[]*pb.RequestOp{put("a"), put("b"), read}, 11},
		"between":            {[]*pb.RequestOp{put("a"), read, put("b")}, 0},
		"a delete":           {[]*pb.RequestOp{del}, 10},
		"a read of a delete": {[]*pb.RequestOp{read, del}, 0},
	} {
		fake := &pagingStore{t: t}
		server := &kv.Server{Store: fakeStore(t, testkit.Answers{api.SubjectRange: fake.answer, api.SubjectTxn: func(*nats.Msg) *nats.Msg {
			return testkit.Answer(t, &kvpb.TxnResponse{Revision: 11, Succeeded: true, ResultsOmitted: true})
		}})}
		_, err := server.Txn(t.Context(), &pb.TxnRequest{Success: c.ops})
		if asked := fake.asked(); (err != nil) != (c.revision == 0) || err == nil && asked[0].Revision != c.revision {
			t.Errorf("%s: %v, after reading %v", name, err, asked)
		}
	}
}
