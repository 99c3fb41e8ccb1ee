// Package raftnode runs Raft: the consensus loop, the log, the state machine, snapshots and
// the workers that serve reads. It knows requests only as Proposer, Reader and Forwardable,
// and reports what happens to one Observer.
//
// Each goroutine owns one thing: consensus the replica and the timers of leases, the appender
// the log, and the applier the state machine. Readers share immutable published states.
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

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/background"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bus"
	"github.com/kvorum/kvorum/libs/core/command"
	rules "github.com/kvorum/kvorum/libs/core/joining"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Options are the dependencies of a node.
type Options struct {
	ID      uint64
	Store   store.Node
	Budget  *background.Budget // is told how long writes wait
	Cluster Cluster
	Metrics *Metrics
	Log     *slog.Logger
	Fail    func(error) // stops the node after an error that allows no further acknowledgement

	LeaderPriority uint64
	Timing         timing.Scale
}

// Cluster is told of membership changes.
type Cluster interface {
	NameOf(id uint64) string
	Learn(*command.Roster) bool
	Persist(*command.Roster) error
}

// Network carries what is not a Raft message: forwarded requests and snapshots.
type Network interface {
	Forward(ctx context.Context, to uint64, subject string, header nats.Header, body []byte) (*nats.Msg, error)
	SendSnapshot(ctx context.Context, to uint64, header []byte, state io.Reader) error
}

// Observer is called synchronously and must not block. Applied and Restored run on the applier
// before reads that waited for the state are served, RoleChanged on the consensus goroutine.
type Observer interface {
	Applied(*mvcc.Published, []*kvpb.Event)
	Restored(*mvcc.Published) // from a snapshot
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

	// Copies of the replica's.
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
func (n *Node) Start(m rules.Membership, transport bus.Transport, network Network, observer Observer) (err error) {
	var nonce [8]byte
	_, _ = crand.Read(nonce[:]) // never fails
	c := n.consensus
	c.member, err = member.New(replica.Config{
		ID: n.opts.ID, Nonce: binary.BigEndian.Uint64(nonce[:]), Log: watchedLog{n.opts.Store.Log(), n.damaged}, Applied: n.State().Index,
		Replaced: m.State == rules.StateReplaced, MinTerm: m.MinTerm, Priority: n.opts.LeaderPriority,
		Rand: rand.Uint64, WallClock: func() int64 { return time.Now().UnixNano() },
		Logger: raftLogger{n.opts.Log}, DiskBusy: n.appender.began.Load, Tuning: tuning(n.opts.Timing),
	}, c.opened, n.Now())
	if err != nil {
		return err
	}
	c.transport, c.forwarder, c.opened = transport, newForwarder(network), member.Applied{}
	n.snapshots.network, n.observer = network, observer
	n.box.take() // what was sent to a node that was not yet a member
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

// Deadline is that of a request that begins now, and whose client has not set one.
func (n *Node) Deadline() int64 { return n.Now() + int64(n.opts.Timing.Request()) }

// State returns the newest applied state.
func (n *Node) State() *mvcc.Published { return n.machine.Load().Published() }

// Role is as of the last step of consensus.
func (n *Node) Role() replica.Role { return *n.role.Load() }

// damaged stops the node: data that fails a checksum once is not to be trusted anywhere.
func (n *Node) damaged(err error) { n.opts.Fail(cluster.Damaged(err)) }
