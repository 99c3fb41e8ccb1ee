package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/store"
)

// snapshots moves whole states between nodes. Raft's message is only told to
// the receiving replica once the state has arrived, verified and synced.
type snapshots struct {
	node    *Node
	network Network
	// busy while a state is received, until raft has taken or refused it.
	busy atomic.Bool
}

// send streams the state that m describes, in a goroutine of its own.
func (s *snapshots) send(m *raftpb.Message) {
	n := s.node
	go func() {
		err := s.stream(m)
		n.opts.Metrics.snapshot("sent", err)
		if errors.Is(err, store.ErrCorrupt) {
			n.damaged(err)
		}
		if err != nil {
			n.opts.Log.Warn("sending a snapshot failed; retrying", "to", n.opts.Cluster.NameOf(m.GetTo()), "error", err)
		} else {
			n.opts.Log.Info("sent a snapshot", "to", n.opts.Cluster.NameOf(m.GetTo()), "index", m.GetSnapshot().GetMetadata().GetIndex())
		}
		n.Do(func(on *member.Member) { on.Replica.SnapshotSent(m.GetTo(), err == nil) })
	}()
}

func (s *snapshots) stream(m *raftpb.Message) error {
	header, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	n := s.node
	pr, pw := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := member.Export(pw, n.opts.Store, m)
		pw.CloseWithError(err)
		written <- err
	}()
	err = s.network.SendSnapshot(n.ctx, m.GetTo(), header, transfer{pr, m.GetTerm(), n.Role, true})
	pr.CloseWithError(errors.New("the transfer ended"))
	if cause := <-written; errors.Is(cause, store.ErrCorrupt) {
		return cause
	}
	return err
}

// ReceiveSnapshot takes a state that a leader streams.
func (n *Node) ReceiveSnapshot(_ context.Context, from uint64, header []byte, r io.Reader) error {
	m := &raftpb.Message{}
	if err := proto.Unmarshal(header, m); err != nil {
		return fmt.Errorf("the snapshot's header is malformed: %w", err)
	}
	s := n.snapshots
	t := transfer{r, m.GetTerm(), n.Role, false}
	if err := t.over(); err != nil {
		return err
	}
	if !s.busy.CompareAndSwap(false, true) {
		return errors.New("another snapshot is being received or installed")
	}
	received, err := member.Import(t, n.opts.Store, m, from, n.opts.ID)
	n.opts.Metrics.snapshot("received", err)
	if err != nil {
		s.busy.Store(false)
		return err
	}
	if err := n.opts.Cluster.Persist(received.Roster); err != nil {
		n.opts.Fail(err)
		return err
	}
	n.opts.Log.Info("received a snapshot", "from", n.opts.Cluster.NameOf(from), "index", received.Index())
	n.Do(func(on *member.Member) { on.SnapshotReceived(received) })
	return nil
}

// drop throws a received state away that raft had no use for.
func (s *snapshots) drop(state store.Incoming) {
	if err := state.Abort(); err != nil {
		s.node.opts.Fail(fmt.Errorf("removing an outdated snapshot: %w", err))
	}
	s.busy.Store(false)
}

// install exchanges log and state for the received snapshot. It runs on the
// appender's goroutine with the applier standing still.
func (s *snapshots) install(b store.Batch) (err error) {
	n := s.node
	defer s.busy.Store(false)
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
