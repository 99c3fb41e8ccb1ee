// Package raftnode runs Raft in a node: the consensus loop, the log, the state machine, snapshots and the workers that serve
// reads. The decisions are made by internal/core/member and internal/core/replica, which do no I/O. This package adds the goroutines, the
// clock, the disk and the network. It knows requests only as [Proposer] and [Reader], and reports what happens to
// one [Observer].
//
// # Goroutines
//
// Each piece of mutable state has one owner, so a slow disk or a slow apply does not delay heartbeats.
//
//   - The consensus goroutine owns the Raft replica and the lease timers. Other goroutines reach it through the mailbox.
//   - The appender owns the writes to the Raft log.
//   - The applier owns the state machine. After each apply, it publishes an immutable state.
//   - The readers are a pool of workers that serve reads from published states.
//
// # A write
//
//  1. [Node.Propose] puts the command into the mailbox.
//  2. The consensus goroutine passes it to Raft, sends the new entry to the followers, and queues it for the appender. A follower
//     refuses it instead.
//  3. The appender syncs the entry. Only then does it send the messages that acknowledge the entry, and report to the mailbox.
//  4. When a majority has synced the entry, the consensus goroutine queues it for the applier.
//  5. The applier applies the entry, calls [Proposer.Done], and passes the events to the Observer.
//
// # A read
//
// [Node.Read] puts a linearizable read into the mailbox. After a quorum round (Raft's ReadIndex), the consensus goroutine
// releases the read with a log index. The read waits until the applier has published a state with that index, and then a worker
// runs it. A serializable read uses [Node.Await], and needs no quorum round.
//
// # Durability
//
// A write is durable because it is in the log; the state is not synced for a reply. [Node.Checkpoint] syncs the state and records
// its index before the log is truncated, and a restart applies the entries after that index again. After an error of the log or
// the state machine, the node calls Options.Fail and acknowledges nothing more.
//
// The log is truncated behind the checkpoint and behind what followers still need, up to a limit. A follower that is further behind
// gets a snapshot, which it writes directly to tables and verifies before it installs it. A transfer outlasts its sender's
// leadership, and heartbeats tell all nodes which log to keep for it.
package raftnode

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/bus"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Options are the dependencies of a node.
type Options struct {
	ID      uint64
	Store   store.Node
	Budget  *background.Budget // paces background work by how long writes wait
	Cluster Cluster
	Metrics *Metrics
	Log     *slog.Logger
	Fail    func(error) // stops the node after an error that makes further acknowledgements unsafe

	LeaderPriority uint64
	Timing         timing.Scale
}

// Cluster is told of membership changes.
type Cluster interface {
	NameOf(id uint64) string
	Learn(*command.Roster) bool
	Persist(*command.Roster) error
}

// Network carries the traffic between nodes other than Raft messages: snapshots.
type Network interface {
	SendSnapshot(ctx context.Context, to uint64, header []byte, state io.Reader) error
}

// Observer is notified of changes in the node. Its methods are called synchronously and must not block. Applied and Restored run
// on the applier's goroutine, before the reads that waited for the new state are served. RoleChanged runs on the consensus
// goroutine.
type Observer interface {
	Applied(*mvcc.Published, []*kvpb.Event)
	Restored(*mvcc.Published) // called after a snapshot has replaced the state
	RoleChanged(replica.Role)
	LagChanged()
}

// Node is one Raft member. Open it, Start it once it belongs to the cluster, then Run it.
type Node struct {
	opts     Options
	ctx      context.Context
	epoch    time.Time
	observer Observer

	box       *mailbox
	consensus *consensus
	appender  *appender
	applier   *applier
	readers   *readers
	snapshots *snapshots

	machine atomic.Pointer[mvcc.Machine]
	role    atomic.Pointer[replica.Role]
	started atomic.Bool
	behind  atomic.Bool

	promptness promptness

	// Copies of values of the replica, which the consensus goroutine updates for other goroutines.
	quorumLatency atomic.Int64
	commit        atomic.Uint64
	leaderHeard   atomic.Int64
}

// Open loads the state as of the last checkpoint. The node lives until ctx ends.
func Open(ctx context.Context, o Options) (*Node, error) {
	machine, opened, err := member.Open(o.Store, o.Store.Log().Checkpoint())
	if err != nil {
		return nil, err
	}
	n := &Node{opts: o, ctx: ctx, epoch: time.Now(), box: newMailbox()}
	n.machine.Store(machine)
	n.role.Store(&replica.Role{})
	n.behind.Store(true) // until it is known to keep up
	o.Cluster.Learn(n.State().Roster)
	n.readers = newReaders(n.State, n.Now)
	n.snapshots = &snapshots{node: n}
	n.consensus = &consensus{node: n, box: n.box, opened: opened}
	n.applier = &applier{node: n, queue: wait.NewQueue[member.ApplyItem](), checkpointDue: wait.NewSignal()}
	n.appender = &appender{node: n, queue: wait.NewQueue[member.LogItem](), log: o.Store.Log(), clock: n.Now, metrics: o.Metrics}
	n.appender.began.clock = n.Now
	o.Budget.Delay.Store(new(n.writeDelay))
	return n, nil
}

// Start creates the replica of a node whose stored membership is m.
func (n *Node) Start(m roster.Membership, transport bus.Transport, network Network, observer Observer) (err error) {
	var nonce [8]byte
	_, _ = crand.Read(nonce[:]) // never fails
	c := n.consensus
	c.member, err = member.New(replica.Config{
		ID: n.opts.ID, Nonce: binary.BigEndian.Uint64(nonce[:]), Log: watchedLog{n.opts.Store.Log(), n.damaged}, Applied: n.State().Index,
		Replaced: m.State == roster.StateReplaced, MinTerm: m.MinTerm, Priority: n.opts.LeaderPriority,
		Rand: rand.Uint64, WallClock: func() int64 { return time.Now().UnixNano() },
		Logger: raftLogger{n.opts.Log}, DiskBusy: n.appender.began.Load, Tuning: tuning(n.opts.Timing),
	}, c.opened, n.Now())
	if err != nil {
		return err
	}
	c.transport, c.opened = transport, member.Applied{}
	n.snapshots.network, n.observer = network, observer
	n.box.take() // discard what arrived before the node was a member
	n.started.Store(true)
	return nil
}

// Run returns when the node's context has ended and all its goroutines have stopped.
func (n *Node) Run() {
	var wg sync.WaitGroup
	for _, run := range []func(context.Context){n.watchLag, n.consensus.run, n.appender.run, n.applier.run} {
		wg.Go(func() { run(n.ctx) })
	}
	for range readersCount {
		wg.Go(func() { n.readers.run(n.ctx) })
	}
	wg.Wait()
}

// Inbox receives Raft's messages from the peer bus.
func (n *Node) Inbox() bus.Handler { return n.box }

// Started reports whether Start has succeeded.
func (n *Node) Started() bool { return n.started.Load() }

// Now is the monotonic clock of deadlines, in nanoseconds. It is never 0.
func (n *Node) Now() int64 { return int64(time.Since(n.epoch)) + 1 }

// Deadline returns the default deadline of a request that begins now.
func (n *Node) Deadline() int64 { return n.Now() + int64(n.opts.Timing.Request()) }

// State returns the newest applied state.
func (n *Node) State() *mvcc.Published { return n.machine.Load().Published() }

// Role returns the node's Raft role as of the last step of the consensus goroutine.
func (n *Node) Role() replica.Role { return *n.role.Load() }

// damaged stops the node. After one failed checksum, none of its data can be trusted.
func (n *Node) damaged(err error) { n.opts.Fail(cluster.Damaged(err)) }
