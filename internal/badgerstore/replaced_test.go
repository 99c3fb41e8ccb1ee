package badgerstore

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Installing a snapshot unmaps the tables of the previous state. Background work that still
// holds that state must not read them.
func TestSnapshotInstalledDuringMaintenance(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.state = lsm.Shape{BaseTableBytes: 64 << 10, BaseLevelBytes: 256 << 10}
	s := open(t, cfg)
	old := s.state
	for n := range 2000 {
		ok(t, old.Write([]store.Mutation{{Key: fmt.Appendf(nil, "%04d", n), Value: make([]byte, 1000), TS: store.At(2, 0)}}))
	}
	ok(t, old.Flush())
	old.Discard(1)
	ok(t, old.Reclaim(nil)) // merges all tables into the last level
	old.Discard(store.At(2, 0))

	in, err := s.Receive()
	ok(t, err)
	ok(t, in.Finish())
	snapshot := &raftpb.SnapshotMetadata{Index: new(uint64(9)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	install := sync.OnceValue(func() error {
		return s.Log().Append(store.Batch{Install: &store.Install{Snapshot: snapshot, State: in}})
	})
	ok(t, s.Scrub(func(int) error { return install() }))
	if err := old.Reclaim(nil); !errors.Is(err, store.ErrClosed) {
		t.Errorf("reclaiming the replaced state: %v", err)
	}
}
