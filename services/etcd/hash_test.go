package etcd

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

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
