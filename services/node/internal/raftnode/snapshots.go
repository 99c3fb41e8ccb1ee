package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// conflictEvery is how often the transfer of a snapshot to a standby is checked for whether it harms the voters: see
// yieldToVoters.
const conflictEvery = 250 * time.Millisecond

// snapshots transfers whole states between nodes. The receiving replica gets Raft's snapshot message only after the state has
// arrived, and has been verified and synced.
//
// A transfer continues even if its sender loses the leadership: see Replica.SnapshotReceived. The header of a transfer is Raft's
// snapshot message, with the size of the state in the otherwise unused field Index.
type snapshots struct {
	node    *Node
	network Network
	// busy is set from the start of an incoming transfer until its state has been installed or discarded.
	busy atomic.Bool

	// retention is the log retention of the last checkpoint. It belongs to the consensus goroutine.
	retention replica.Retention

	tasks TaskTracker
}

// send streams the state that m describes, in a goroutine of its own.
func (s *snapshots) send(m *raftpb.Message) {
	n := s.node
	go func() {
		err := s.stream(m)
		n.opts.Metrics.snapshot("sent", err)
		if err != nil {
			n.opts.Log.Warn("sending a snapshot failed; retrying", "to", n.opts.Cluster.NameOf(m.GetTo()), "error", err)
		} else {
			n.opts.Log.Info("sent a snapshot", "to", n.opts.Cluster.NameOf(m.GetTo()), "index", m.GetSnapshot().GetMetadata().GetIndex())
		}
		n.Do(func(on *member.Member) { on.Replica.SnapshotSent(m.GetTo(), err == nil) })
	}()
}

func (s *snapshots) stream(m *raftpb.Message) error {
	n, sized := s.node, proto.CloneOf(m)
	sized.Index = new(n.opts.Store.State().Bytes())
	header, err := proto.Marshal(sized)
	if err != nil {
		return err
	}
	pr, pw := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := member.Export(&pacedWriter{node: n, to: pw, resumed: time.Now()}, n.opts.Store, m)
		pw.CloseWithError(err)
		written <- err
	}()
	t := &transfer{Reader: pr, total: sized.GetIndex()}
	defer s.track(taskSendSnapshot, m.GetTo(), t)()
	ctx, abandon := context.WithCancelCause(n.ctx)
	defer abandon(nil)
	go s.yieldToVoters(ctx, m.GetTo(), abandon)
	if err = s.network.SendSnapshot(ctx, m.GetTo(), header, t); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	pr.CloseWithError(errors.New("the transfer ended"))
	cause := <-written
	if cluster.FailOnStorageError(cause, n.opts.Fail) {
		return cause
	}
	return err
}

// yieldToVoters abandons a transfer to a standby as soon as Replica.SnapshotConflict says that it harms the voters. It returns
// when ctx ends, or if the receiver is not a standby.
func (s *snapshots) yieldToVoters(ctx context.Context, to uint64, abandon func(error)) {
	for wait.Sleep(ctx, conflictEvery) && roster.IsStandby(s.node.State().Roster, to) {
		s.node.Do(func(on *member.Member) {
			if err := on.Replica.SnapshotConflict(s.retention); err != nil {
				abandon(err)
			}
		})
	}
}

// ReceiveSnapshot imports the state that a leader streams, and passes it to Raft.
func (n *Node) ReceiveSnapshot(_ context.Context, from uint64, header []byte, r io.Reader) error {
	m := &raftpb.Message{}
	if err := proto.Unmarshal(header, m); err != nil {
		return fmt.Errorf("the snapshot's header is malformed: %w", err)
	}
	s := n.snapshots
	if n.Role().Term > m.GetTerm() {
		return fmt.Errorf("its sender was the leader in term %d, but no longer is", m.GetTerm())
	}
	if !s.busy.CompareAndSwap(false, true) {
		return errors.New("another snapshot is being received or installed")
	}
	index, t := m.GetSnapshot().GetMetadata().GetIndex(), &transfer{Reader: r, total: m.GetIndex()}
	m.Index = nil
	n.Do(func(on *member.Member) { on.Replica.ReceivingSnapshot(index) })
	n.opts.Log.Info("receiving a snapshot", "from", n.opts.Cluster.NameOf(from), "index", index, "totalBytes", t.total)
	defer s.track(taskReceiveSnapshot, from, t)()
	received, err := member.Import(t, n.opts.Store, m, from, n.opts.ID)
	n.opts.Metrics.snapshot("received", err)
	if err != nil {
		n.opts.Log.Warn("receiving a snapshot failed", "from", n.opts.Cluster.NameOf(from), "error", err)
		if errors.Is(err, syscall.EIO) { // this node's disk has failed; corrupt data may be the sender's fault
			n.opts.Fail(err)
		}
		s.release()
		return err
	}
	if err := n.opts.Cluster.Persist(received.Roster); err != nil {
		n.opts.Fail(err)
		return err
	}
	n.opts.Log.Info("received a snapshot", "from", n.opts.Cluster.NameOf(from), "index", received.Index())
	// Wait for the end of an election, during which Raft would drop a snapshot of an earlier term.
	wait.Poll(n.ctx, leaderPoll, func() bool { role := n.Role(); return role.Term <= m.GetTerm() || role.Leader != 0 })
	n.Do(func(on *member.Member) { on.SnapshotReceived(received) })
	return nil
}

// release allows the next snapshot to be received.
func (s *snapshots) release() {
	s.node.Do(func(on *member.Member) { on.Replica.ReceivingSnapshot(0) })
	s.busy.Store(false)
}

// drop discards a received state that Raft has refused.
func (s *snapshots) drop(state store.Incoming) {
	if err := state.Abort(); err != nil {
		s.node.opts.Fail(fmt.Errorf("removing an outdated snapshot: %w", err))
	}
	s.release()
}

// install replaces the log and the state with the received snapshot. It is called on the appender's goroutine and does the work
// on the applier's, so neither runs meanwhile.
func (s *snapshots) install(b store.Batch) (err error) {
	n := s.node
	defer s.release()
	if !n.applier.do(n.ctx, func() {
		var m *mvcc.Machine
		var opened member.Applied
		if m, opened, err = member.Install(n.opts.Store, b); err == nil {
			n.applier.adopt(m, opened)
		}
	}) {
		return n.ctx.Err()
	}
	return err
}
