package raftlog

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore/wal"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The cache keeps uncommitted entries beyond its usual size, up to a limit, and shrinks again when they are committed.
func TestTailKeepsUncommittedEntries(t *testing.T) {
	const tailBytes = 1 << 10
	data := make([]byte, tailBytes-tailSize(&raftpb.Entry{})) // one entry fills the usual cache
	var v view
	appendEntry := func(commit uint64) {
		m := &meta{last: v.last + 1, hard: &raftpb.HardState{Commit: &commit}}
		v.apply(m, []*raftpb.Entry{entry(m.last, 1, data)}, wal.Position{}, tailBytes, tailBytes)
	}
	for range 2 * uncommittedTailFactor {
		appendEntry(0)
	}
	must.Equal(t, len(v.tail), uncommittedTailFactor)
	appendEntry(v.last)
	must.Equal(t, len(v.tail), 1)
}
