package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A follower of release 0.4 would take each repeat for a commit notice, and never ask for the lost entries.
func TestRepeatedAppendCommitsNothingBeyondItsIndex(t *testing.T) {
	u := unanswered{}
	for i, want := range []uint64{9, 5, 5} {
		m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), Index: new(uint64(5)), Commit: new(uint64(9)), Entries: []*raftpb.Entry{{}}}
		if u.sending(m); m.GetCommit() != want {
			t.Errorf("append %d has the commit index %d, want %d", i, m.GetCommit(), want)
		}
	}
}
