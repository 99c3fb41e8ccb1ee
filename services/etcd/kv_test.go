package etcd

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// TestKV runs on one real node: what etcd's client gets.
func TestKV(t *testing.T) {
	t.Parallel()
	s := startStack(t)
	t.Run("values", s.testValues)
	t.Run("large answers", s.testLargeAnswers)
	t.Run("limits", s.testLimits)
	t.Run("deadlines", s.testDeadlines)
	t.Run("compaction", s.testCompaction)
	t.Run("leases", s.testLeases)
	t.Run("keep-alive", s.testKeepAlive)
}

func (s *stack) put(t *testing.T, key string, value []byte) int64 {
	t.Helper()
	resp, err := s.etcd.Put(t.Context(), key, string(value))
	if err != nil {
		t.Fatal(err)
	}
	return resp.Header.Revision
}

// Whatever way a put takes to the store, the same is read.
func (s *stack) testValues(t *testing.T) {
	lease, err := s.etcd.Grant(t.Context(), 100)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"/a/b", "no slash", "/", "\x00\xff", strings.Repeat("/deep", 30), strings.Repeat("x", api.MaxKeyBytes)} {
		created := s.put(t, key, []byte("1"))
		put, err := s.etcd.Put(t.Context(), key, "2", clientv3.WithLease(lease.ID), clientv3.WithPrevKV())
		if err != nil || string(put.PrevKv.Value) != "1" || put.Header.Revision != created+1 {
			t.Fatalf("%.9q: %v %v", key, put, err)
		}
		if _, err := s.etcd.Put(t.Context(), key, "", clientv3.WithIgnoreValue(), clientv3.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
		got, err := s.etcd.Get(t.Context(), key)
		if err != nil || got.Count != 1 {
			t.Fatalf("%.9q: %v %v", key, got, err)
		}
		kv := got.Kvs[0]
		if string(kv.Key) != key || string(kv.Value) != "2" || kv.CreateRevision != created || kv.ModRevision != created+2 || kv.Version != 3 || kv.Lease != int64(lease.ID) {
			t.Errorf("%.9q: %v", key, kv)
		}
		h := got.Header
		if h.Revision != created+2 || h.ClusterId == 0 || h.MemberId == 0 || h.RaftTerm == 0 {
			t.Errorf("%v", h)
		}
	}
}

// The store gives pages and omits results; etcd gives all.
func (s *stack) testLargeAnswers(t *testing.T) {
	value := bytes.Repeat([]byte("v"), 1<<20)
	const keys = 6 // more than api.MaxAnswerBytes together
	var last int64
	var reads, puts []clientv3.Op
	for i := range keys {
		key := fmt.Sprint("/large/", i)
		last = s.put(t, key, value)
		reads = append(reads, clientv3.OpGet(key))
		puts = append(puts, clientv3.OpPut(key, "small", clientv3.WithPrevKV()))
	}
	whole := func(what string, kvs int, err error) {
		t.Helper()
		if err != nil || kvs != keys {
			t.Errorf("%s: %d keys, %v", what, kvs, err)
		}
	}
	all, err := s.etcd.Get(t.Context(), "/large/", clientv3.WithPrefix())
	whole("range", len(all.Kvs), err)

	nested := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpGet("/large/", clientv3.WithPrefix())}, nil)
	read, err := s.etcd.Txn(t.Context()).Then(append(reads, nested)...).Commit()
	whole("transaction", len(read.Responses)-1, err)
	if inner := read.Responses[keys].GetResponseTxn().Responses[0].GetResponseRange(); len(inner.Kvs) != keys || !read.Succeeded || read.Header.Revision != last {
		t.Errorf("nested: %d keys, %v", len(inner.Kvs), read.Header)
	}
	no := clientv3.Compare(clientv3.Version("/large/0"), "=", 0)
	read, err = s.etcd.Txn(t.Context()).If(no).Then(puts...).Else(reads...).Commit()
	whole("the branch that reads", len(read.Responses), err)
	if read.Succeeded || len(read.Responses[5].GetResponseRange().Kvs[0].Value) != len(value) {
		t.Error("the branch that reads gave something else")
	}
	wrote, err := s.etcd.Txn(t.Context()).Then(puts...).Commit()
	whole("the branch that writes", len(wrote.Responses), err)
	if prev := wrote.Responses[3].GetResponsePut().PrevKv; !wrote.Succeeded || len(prev.GetValue()) != len(value) || string(prev.Key) != "/large/3" {
		t.Errorf("previous value of %d bytes", len(prev.GetValue()))
	}
	for i := range keys {
		s.put(t, fmt.Sprint("/large/", i), value)
	}
	_, err = s.etcd.Txn(t.Context()).Then(clientv3.OpGet("/large/0"), clientv3.OpDelete("/large/", clientv3.WithPrefix(), clientv3.WithPrevKV())).Commit()
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "took effect") {
		t.Errorf("results that cannot be given: %v", err)
	}
	for i := range keys {
		s.put(t, fmt.Sprint("/large/", i), value)
	}
	deleted, err := s.etcd.Delete(t.Context(), "/large/", clientv3.WithPrefix(), clientv3.WithPrevKV())
	whole("delete", len(deleted.PrevKvs), err)
}

func (s *stack) testLimits(t *testing.T) {
	kv := pb.NewKVClient(s.conn)
	long := make([]byte, api.MaxKeyBytes+1)
	put := func(r *pb.PutRequest) error { _, err := kv.Put(t.Context(), r); return err }
	txn := func(r *pb.TxnRequest) error { _, err := kv.Txn(t.Context(), r); return err }
	for want, err := range map[string]error{
		"InvalidArgument etcdserver: request is too large": put(putOfSize(api.MaxRequestBytes + 1)),
		"OK ": put(putOfSize(api.MaxRequestBytes)),
		"InvalidArgument kvorum: the key has 4097 bytes, more than 4096":                 put(&pb.PutRequest{Key: long}),
		"InvalidArgument etcdserver: duplicate key given in txn request":                 txn(&pb.TxnRequest{Success: []*pb.RequestOp{putOp(&pb.PutRequest{Key: long[:1]}), putOp(&pb.PutRequest{Key: long[:1]})}}),
		"ResourceExhausted grpc: received message larger than max (2097165 vs. 2097152)": put(&pb.PutRequest{Key: long[:1], Value: make([]byte, upstream.ReceiveBytesMax+5)}),
	} {
		if text(err) != want {
			t.Errorf("%s, want %s", text(err), want)
		}
	}
}

func (s *stack) testDeadlines(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.etcd.Get(canceled, "k"); err != context.Canceled {
		t.Errorf("canceled: %v", err)
	}
	// A deadline that is far away is no reason to keep a client that long.
	far, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	within := new(upstream.Store).Bounded(far)
	if end, ok := within.Deadline(); ok {
		t.Errorf("the client would wait for %v, and not for its own timeout", time.Until(end))
	}
	if cancel(); within.Err() == nil {
		t.Error("a call goes on whose caller has gone")
	}
}

func (s *stack) testCompaction(t *testing.T) {
	first := s.put(t, "/c", []byte("1"))
	last := s.put(t, "/c", []byte("2"))
	if resp, err := s.etcd.Compact(t.Context(), last, clientv3.WithCompactPhysical()); err != nil || resp.Header.Revision != last {
		t.Fatalf("%v %v", resp, err)
	}
	compact := func(revision int64) error { _, err := s.etcd.Compact(t.Context(), revision); return err }
	read := func(revision int64) error {
		_, err := s.etcd.Get(t.Context(), "/c", clientv3.WithRev(revision))
		return err
	}
	for name, c := range map[string]struct{ err, want error }{
		"again":           {compact(last), rpctypes.ErrCompacted},
		"to nothing":      {compact(0), rpctypes.ErrCompacted},
		"to the future":   {compact(last + 1), rpctypes.ErrFutureRev},
		"what is gone":    {read(first), rpctypes.ErrCompacted},
		"what is left":    {read(last), nil},
		"what is to come": {read(last + 1), rpctypes.ErrFutureRev},
	} {
		if c.err != c.want {
			t.Errorf("%s: %v, want %v", name, c.err, c.want)
		}
	}
}
