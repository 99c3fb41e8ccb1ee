package etcd

import (
	"fmt"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// A serializable range waits for what the gateway has told of. Where its node does
// not get there, a quorum is asked: nobody gets what is older.
func TestSerializableRanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		late     bool
		revision int64
		want     string
	}{
		{false, 0, "[true/12]"},
		{false, 11, "[true/12]"},
		{true, 0, "[true/12 false/0]"},
		{true, 11, "[true/12 false/0]"},
	} {
		fake := &pagingStore{t: t, late: c.late}
		server := &kv.Server{Store: fake.start()}
		var asked []string
		must.OK(t, must.Err(server.Range(t.Context(), &pb.RangeRequest{Key: []byte("10")})))
		fake.asked()
		resp, err := server.Range(t.Context(), &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Limit: 5, Revision: c.revision, Serializable: true})
		if err != nil || len(resp.Kvs) != 5 {
			t.Errorf("%+v: %v %v", c, resp, err)
		}
		for _, page := range fake.asked() {
			asked = append(asked, fmt.Sprintf("%v/%d", page.Serializable, page.MinRevision))
		}
		if fmt.Sprint(asked) != c.want {
			t.Errorf("%+v: asked for %v", c, asked)
		}
	}
}

// Transactions cannot wait for a revision: an answer that is too old is not taken.
func TestSerializableTransactions(t *testing.T) {
	read := func(revision int64) *pb.TxnRequest {
		nested := &pb.TxnRequest{Failure: []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte("a"), Revision: revision, Serializable: true})}}
		return &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: nested}}}}
	}
	write := read(0)
	write.Failure = []*pb.RequestOp{putOp(&pb.PutRequest{Key: []byte("a")})}
	for name, c := range map[string]struct {
		r     *pb.TxnRequest
		first *nats.Msg // what the node answers that is behind, nil for one that is not
		want  string    // which of the requests are serializable
	}{
		"a node that keeps up":        {read(0), nil, "[true]"},
		"a node that is behind":       {read(0), behind(testkit.Answer(t, &kvpb.TxnResponse{})), "[true false]"},
		"what it does not have yet":   {read(12), testkit.Refusal(api.KindFutureRevision), "[true false]"},
		"what a client saw compacted": {read(4), nil, "[false]"},
		"what is still there":         {read(5), nil, "[true]"},
		"writes are sent once":        {write, testkit.Refusal(api.KindFutureRevision), "[true]"},
	} {
		var mu sync.Mutex
		var asked []bool
		s := fakeStore(t, testkit.Answers{api.SubjectTxn: func(m *nats.Msg) *nats.Msg {
			mu.Lock()
			defer mu.Unlock()
			req := new(kvpb.TxnRequest)
			if err := proto.Unmarshal(m.Data, req); err != nil {
				t.Error(err)
			}
			asked = append(asked, req.Success[0].GetTxn().Failure[0].GetRange().Serializable)
			if len(asked) == 1 && c.first != nil {
				return c.first
			}
			return testkit.Answer(t, &kvpb.TxnResponse{})
		}})
		s.HeaderAt(12)
		_ = s.Refused(&api.Error{Kind: api.KindCompacted, Compacted: 5})
		if _, err := (&kv.Server{Store: s}).Txn(t.Context(), c.r); err != nil && name != "writes are sent once" {
			t.Errorf("%s: %v", name, err)
		}
		mu.Lock()
		if fmt.Sprint(asked) != c.want {
			t.Errorf("%s: asked %v, want %s", name, asked, c.want)
		}
		mu.Unlock()
	}
}

// behind makes an answer that of a node that has not come to revision 12 yet.
func behind(m *nats.Msg) *nats.Msg {
	m.Header[api.HeaderRevision] = []string{"11"}
	return m
}

// What one client was told to be compacted, none reads from a node that still has it.
func TestCompactedStaysCompacted(t *testing.T) {
	fake := &pagingStore{t: t}
	server := &kv.Server{Store: fake.start()}
	server.Store.Refused(&api.Error{Kind: api.KindCompacted, Compacted: 5})
	for revision, want := range map[int64]string{4: compactedText, 5: "OK ", 6: "OK "} {
		_, err := server.Range(t.Context(), &pb.RangeRequest{Key: []byte("1"), RangeEnd: []byte("6"), Revision: revision, Serializable: true})
		if text(err) != want {
			t.Errorf("revision %d: %s, want %s", revision, text(err), want)
		}
	}
}
