package peer

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Peer is another node of the cluster.
type Peer struct {
	Name    string // the node's Config.Name
	Address string // the node's Config.Listen as seen from here, host:port; the host may be a DNS name
	Also    string // an alternative address of the node; empty for none
}

// peer is the bus's state for another node. There is one for each member, and one for each node that sends Raft messages before
// this node has learned that the sender is a member.
type peer struct {
	id      uint64
	at      atomic.Pointer[Peer] // has no address if the node is not known to be a member
	control *outbox              // all Raft messages but appends
	appends *outbox
	heard   atomic.Int64 // when the peer was last heard from, as time since Bus.start; 0 if never
	trigger wait.Signal  // notified when a route has closed, to check whether the peer is alive
	link    linkCounters
	// These describe the peer's problems for operators: see Trouble.
	diagnosis atomic.Pointer[string] // the result of the last examinePeer
	clock     atomic.Int64           // the minimum by which the peer's clock is ahead, in nanoseconds

	ctx    context.Context // ends when the node is no longer a peer, or when the bus closes
	cancel context.CancelFunc
}

func (p *peer) name() string { return p.at.Load().Name }

// SetMembers sets the members of the cluster, and the ids of the nodes that were removed from it. This node's own id is ignored
// in both. Until the next call:
//   - The bus connects to the members, each at its address, and tries forever. Connections
//     to members that stay at their address are left alone, with all that is under way on
//     them; those that it made to others are closed.
//   - Nothing is sent to a removed node and nothing taken from it. It is told before its
//     connections are closed, and again whenever it connects by itself: see Removed.
//   - A node that is neither may be a member already, which this node has yet to learn:
//     its messages are taken and answered.
//
// It fails, and changes nothing, if an address is not host:port or the bus is closed.
func (b *Bus) SetMembers(members map[uint64]Peer, removed []uint64) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	if b.ctx.Err() != nil {
		return errClosed
	}
	opts, err := b.options(b.server.Password)
	if err == nil {
		err = b.server.Prepare(opts, b.addresses(members))
	}
	if err == nil {
		b.tellRemoval(b.adopt(members, removed)) // before the reload closes routes, so that a removed node is not reported as lost
		err = b.server.NATS.ReloadOptions(opts)
		b.server.Guard.CheckRoutes()
	}
	if err != nil {
		return fmt.Errorf("set the members of the peer bus: %w", err)
	}
	return nil
}

// addresses returns the addresses of all members other than this node.
func (b *Bus) addresses(members map[uint64]Peer) (all []string) {
	for id, at := range members {
		if id == b.cfg.NodeID {
			continue
		}
		for _, a := range []string{at.Address, at.Also} {
			if a != "" {
				all = append(all, a)
			}
		}
	}
	return all
}

// adopt replaces the set of peers by the given members. It returns the ids of the former peers that are in removed.
func (b *Bus) adopt(members map[uint64]Peer, removed []uint64) (gone []uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removed = map[uint64]bool{}
	for _, id := range removed {
		b.removed[id] = true
	}
	for id, p := range b.peers {
		if _, ok := members[id]; !ok {
			p.cancel()
			delete(b.peers, id)
			if b.removed[id] {
				gone = append(gone, id)
			}
		}
	}
	for id, at := range members {
		b.place(id, at)
	}
	return gone
}

// place records the address of a peer, and starts its goroutines if it is new. It returns nil for this node itself and for a
// removed node. The caller holds b.mu.
func (b *Bus) place(id uint64, at Peer) *peer {
	if id == b.cfg.NodeID || b.removed[id] {
		return nil
	}
	p := b.peers[id]
	if p != nil {
		if before := p.at.Swap(&at); *before != at {
			p.diagnosis.Store(nil)
		}
		return p
	}
	p = &peer{id: id, control: newOutbox(), appends: newOutbox(), trigger: wait.NewSignal()}
	p.at.Store(&at)
	p.ctx, p.cancel = context.WithCancel(b.ctx)
	b.peers[id] = p
	_ = b.goroutine(func() { b.send(p, p.control) }) // fails while the bus closes
	_ = b.goroutine(func() { b.send(p, p.appends) })
	_ = b.goroutine(func() { b.watch(p) })
	return p
}

// peer returns the peer with the given id, or nil if there is none.
func (b *Bus) peer(id uint64) *peer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.peers[id]
}

// sender returns the peer that has sent a Raft message, and adds it if it is unknown. It returns nil if the message must be
// dropped.
func (b *Bus) sender(id uint64) *peer {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.peers[id]; p != nil {
		return p
	}
	return b.place(id, Peer{Name: fmt.Sprintf("%016x", id)})
}

// wasRemoved reports whether a node was removed from the cluster.
func (b *Bus) wasRemoved(id uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.removed[id]
}

// Removed returns a channel that is closed when another node reports that this node was removed from the cluster. The other nodes
// then drop everything that it sends.
func (b *Bus) Removed() <-chan struct{} { return b.expelled }
