package badgerstore

import (
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/lsm"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/storetest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/testseed"
)

var testIdentity = Identity{ClusterID: 7, NodeID: 1, Name: "node-1"}

// config is of a node in dir; rng varies what must not matter.
func config(dir string, rng *rand.Rand) Config {
	cfg := Config{Dir: dir, Identity: testIdentity, Bootstrap: storetest.Bootstrap(), Head: mvcc.Head}
	if rng != nil {
		cfg.tune = tuning{
			state:        randomShape(rng, 8<<20),
			segmentBytes: 1 << (12 + rng.IntN(13)),
			tailBytes:    1 << rng.IntN(25),
			atOnceBytes:  []int64{1, 64 << 20}[rng.IntN(2)],
		}
	}
	return cfg
}

func randomShape(rng *rand.Rand, MemTableBytes int64) lsm.Shape {
	return lsm.Shape{
		MemTableBytes:  MemTableBytes << rng.IntN(2),
		BaseTableBytes: 1 << (20 + rng.IntN(4)),
		BaseLevelBytes: 1 << (20 + rng.IntN(8)),
		BlockBytes:     1 << (12 + rng.IntN(7)),
		NewTables:      []int{1, 5}[rng.IntN(2)],
		ReadyBytes:     1 << rng.IntN(21),
		HashMask:       1 | rng.Uint64()&rng.Uint64()&rng.Uint64(),
		LongScanBytes:  1 << rng.IntN(20),
	}
}

func open(t testing.TB, cfg Config) *Store {
	t.Helper()
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

var ok = must.OK

func TestConformance(t *testing.T) {
	rng := testseed.New(t)
	for _, vary := range []*rand.Rand{nil, rng} {
		storetest.Run(t, func(t *testing.T) storetest.Harness {
			dir := t.TempDir()
			s := open(t, config(dir, vary))
			return storetest.Harness{Node: s, Reopen: func(t *testing.T) store.Node {
				ok(t, s.Close())
				s = open(t, config(dir, vary))
				return s
			}}
		})
	}
}

func entry(index, term uint64, data []byte) *raftpb.Entry {
	return &raftpb.Entry{Index: &index, Term: &term, Data: data}
}
