package replica

import (
	"io"
	"log"
	"os/exec"
	"strings"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Earlier releases send and expect exactly these fields.
func TestPiggybackWireFormat(t *testing.T) {
	n := proto.Uint64
	all := piggyback{clock: 11, hold: 12, applied: 13, offer: offer{reaches: 14, priority: 15, fanOut: true}}
	for _, c := range []struct {
		kind       raftpb.MessageType
		data       piggyback
		own, added *raftpb.Message // raft's fields, and the replica's
	}{
		{raftpb.MsgVoteResp, piggyback{clock: 11}, &raftpb.Message{Reject: new(true)}, &raftpb.Message{Vote: n(11)}},
		{raftpb.MsgHeartbeat, piggyback{hold: 12}, &raftpb.Message{Commit: n(5)}, &raftpb.Message{Index: n(12)}},
		{raftpb.MsgHeartbeatResp, all, &raftpb.Message{Context: []byte("read")},
			&raftpb.Message{Vote: n(11), Index: n(12), Commit: n(13), LogTerm: n(14), RejectHint: n(15), Reject: new(true)}},
		{raftpb.MsgHeartbeatResp, piggyback{offer: offer{reaches: 3}}, nil, &raftpb.Message{LogTerm: n(3), Reject: new(false)}},
		{raftpb.MsgHeartbeatResp, piggyback{}, nil, nil},
		{raftpb.MsgTimeoutNow, piggyback{chosen: true}, nil, &raftpb.Message{Vote: n(2)}},
		{raftpb.MsgTimeoutNow, piggyback{}, nil, nil},
		{raftpb.MsgAppResp, piggyback{}, &raftpb.Message{Index: n(5), LogTerm: n(6), RejectHint: n(7), Reject: new(true)}, nil},
	} {
		plain := &raftpb.Message{Type: &c.kind, To: n(2)}
		proto.Merge(plain, c.own)
		m, want := proto.CloneOf(plain), proto.CloneOf(plain)
		proto.Merge(want, c.added)
		if c.data.putInto(m); !proto.Equal(m, want) {
			t.Errorf("%+v is sent as %v, want %v", c.data, m, want)
		}
		if got := takePiggyback(m); got != c.data || !proto.Equal(m, plain) {
			t.Errorf("%v is read as %+v, and raft gets %v", want, got, m)
		}
	}
}

// Two plain raft nodes elect a leader, commit, read and hand over. No message has a borrowed field.
func TestRaftLeavesPiggybackFieldsEmpty(t *testing.T) {
	nodes, logs := map[uint64]*raft.RawNode{}, map[uint64]*raft.MemoryStorage{}
	voters := []uint64{1, 2}
	for _, id := range voters {
		logs[id] = raft.NewMemoryStorage()
		first := &raftpb.SnapshotMetadata{ConfState: &raftpb.ConfState{Voters: voters}, Index: proto.Uint64(1), Term: proto.Uint64(1)}
		must.OK(t, logs[id].ApplySnapshot(&raftpb.Snapshot{Metadata: first}))
		nodes[id] = must.In(t).Get(raft.NewRawNode(&raft.Config{
			ID: id, Storage: logs[id], ElectionTick: 10, HeartbeatTick: 1, MaxInflightMsgs: 8, MaxSizePerMsg: 1 << 20, PreVote: true, CheckQuorum: true,
			Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		}))
	}
	sent := map[raftpb.MessageType]bool{}
	deliver := func() {
		for nodes[1].HasReady() || nodes[2].HasReady() {
			for _, id := range voters {
				ready := nodes[id].Ready()
				must.OK(t, logs[id].Append(ready.Entries))
				nodes[id].Advance(ready)
				for _, m := range ready.Messages {
					sent[m.GetType()] = true
					if takePiggyback(proto.CloneOf(m)) != (piggyback{}) || m.GetType() == msgReport {
						t.Errorf("raft uses what the replica has borrowed: %v", m)
					}
					must.OK(t, nodes[m.GetTo()].Step(m))
				}
			}
		}
	}
	must.OK(t, nodes[1].Campaign())
	deliver()
	nodes[1].Tick()
	nodes[1].ReadIndex([]byte("read"))
	deliver()
	nodes[1].TransferLeader(2)
	deliver()
	for _, kind := range []raftpb.MessageType{raftpb.MsgVoteResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow} {
		if !sent[kind] {
			t.Errorf("no %s was checked", kind)
		}
	}
}

// TestRaftVersion fails after an upgrade of raft, which may use a field in cases that the test above does not reach.
func TestRaftVersion(t *testing.T) {
	const reviewed = "v3.7.0"
	out := must.In(t).Get(exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Version}}", "go.etcd.io/raft/v3").Output())
	if got := strings.TrimSpace(string(out)); got != reviewed {
		t.Fatalf("the build uses raft %s, but the table in piggyback.go was reviewed for %s: follow its comment", got, reviewed)
	}
}
