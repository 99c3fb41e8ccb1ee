package etcd

import (
	"bytes"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

// Everything there is to know of a key is in the hash, and nothing can stand for
// something else.
func TestHashKey(t *testing.T) {
	seen := map[uint32]*mvccpb.KeyValue{}
	for _, kv := range []*mvccpb.KeyValue{
		{}, {CreateRevision: 1}, {ModRevision: 1}, {Version: 1}, {Lease: 1}, {Key: []byte("a")}, {Value: []byte("a")},
		{Key: []byte("a"), Value: []byte("bc")}, {Key: []byte("ab"), Value: []byte("c")},
	} {
		h := crc32.NewIEEE()
		hashKey(h, kv)
		if other := seen[h.Sum32()]; other != nil {
			t.Errorf("%v and %v have the same hash", other, kv)
		}
		seen[h.Sum32()] = kv
	}
}

// It does not matter in how many pages the keys come.
func TestHashPages(t *testing.T) {
	keys := []*kvpb.KeyValue{{Key: []byte("a")}, {Key: []byte("b")}, {Key: []byte("c")}}
	var whole uint32
	for _, size := range []int{3, 2, 1} {
		st := fakeStore(t, testkit.Answers{api.SubjectRange: func(m *nats.Msg) *nats.Msg {
			req := new(kvpb.RangeRequest)
			if err := proto.Unmarshal(m.Data, req); err != nil {
				t.Error(err)
			}
			i, _ := slices.BinarySearchFunc(keys, req.Key, func(kv *kvpb.KeyValue, key []byte) int { return bytes.Compare(kv.Key, key) })
			end := min(i+size, len(keys))
			return testkit.Answer(t, &kvpb.RangeResponse{Revision: 9, Kvs: keys[i:end], More: end < len(keys), Count: 3})
		}})
		sum, _, err := (&maintenanceServer{store: st}).hash(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if size == 3 {
			whole = sum
		} else if sum != whole {
			t.Errorf("pages of %d keys have another hash", size)
		}
	}
}

// Equal states have equal hashes and others have not.
func TestHashKV(t *testing.T) {
	s, ctx := startStack(t), testContext(t)
	hash := func(revision int64) *clientv3.HashKVResponse {
		t.Helper()
		h, err := s.etcd.HashKV(ctx, s.address, revision)
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	put := func(key, value string) int64 {
		t.Helper()
		p, err := s.etcd.Put(ctx, key, value)
		if err != nil {
			t.Fatal(err)
		}
		return p.Header.Revision
	}
	seen := map[uint32]int64{0: 0, hash(0).Hash: 0}
	if len(seen) != 2 {
		t.Error("an empty store has no hash")
	}
	revisions := []int64{put("a", "b"), put("a", "b"), put("ab", "")}
	last := revisions[len(revisions)-1]
	for _, r := range revisions {
		h := hash(r)
		if before, ok := seen[h.Hash]; ok {
			t.Errorf("revisions %d and %d have the same hash", before, r)
		}
		seen[h.Hash] = r
		if h.HashRevision != r || h.CompactRevision != -1 || h.Header.Revision != last {
			t.Errorf("%v", h)
		}
	}
	newest := hash(0)
	if newest.Hash != hash(last).Hash || newest.HashRevision != last {
		t.Errorf("the newest: %v", newest)
	}
	if h, err := pb.NewMaintenanceClient(s.conn).Hash(ctx, &pb.HashRequest{}); err != nil || h.Hash != newest.Hash {
		t.Errorf("%v %v", h, err)
	}
	if _, err := s.etcd.Compact(ctx, last); err != nil {
		t.Fatal(err)
	}
	if h := hash(last); h.Hash != newest.Hash || h.CompactRevision != last {
		t.Errorf("after a compaction: %v", h)
	}
	for revision, want := range map[int64]error{last - 1: rpctypes.ErrGRPCCompacted, last + 1: rpctypes.ErrGRPCFutureRev} {
		if _, err := pb.NewMaintenanceClient(s.conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision}); !same(err, want) {
			t.Errorf("revision %d: %v", revision, err)
		}
	}
}
