package badgerstore

import (
	"path/filepath"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestLogStaysSmall: what was truncated takes no room, on disk and in what Bytes says.
func TestLogStaysSmall(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.segmentBytes = 2 << 20
	s := open(t, cfg)
	for i := uint64(2); i < 200; i++ {
		ok(t, s.Log().Append(store.Batch{Entries: []*raftpb.Entry{entry(i, 1, make([]byte, 300<<10))}, Checkpoint: i}))
		if i > 10 {
			ok(t, s.Log().Truncate(i-10))
		}
	}
	if n := s.Log().Bytes(); n < 3_000_000 || n > 4_000_000 {
		t.Errorf("Bytes is %d for 3 MB", n)
	}
	if n := testkit.DiskBytes(t, filepath.Join(cfg.Dir, "log"), "*"); n > 12<<20 {
		t.Errorf("the log of 3 MB takes %d bytes on disk", n)
	}
}
