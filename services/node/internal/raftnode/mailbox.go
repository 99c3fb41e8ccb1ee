package raftnode

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/replica"
)

// inputs is what waits for the consensus goroutine.
type inputs struct {
	member.Inputs
	proposed int // bytes of proposals
}

// framesMax bounds the batches that wait; past it the network loses them.
const framesMax = 4096

// mailbox hands inputs from any goroutine to the one that owns the replica,
// all that came in at once. What is in it is bounded: proposals, reads, leads
// and frames by those who put them there, the rest by the tasks under way.
type mailbox struct {
	mu sync.Mutex
	in inputs
	// So many writes, and reads, wait for what is under way and wake nobody.
	writes, reads int
	// So many are adding more than one.
	adding int
	wake   wait.Signal
}

func newMailbox() *mailbox { return &mailbox{wake: wait.NewSignal()} }

// put adds to the inputs and wakes the owner.
func (m *mailbox) put(add func(*inputs)) {
	m.mu.Lock()
	add(&m.in)
	m.mu.Unlock()
	m.wake.Notify()
}

// propose adds a write, read a read. The owner is woken unless it has said that
// it would not even look at them now.
func (m *mailbox) propose(p replica.Proposal) (ok bool) {
	m.mu.Lock()
	if ok = p.Priority == replica.Urgent || (len(m.in.Proposals) < replica.QueueMax && m.in.proposed <= proposedBytesMax); ok {
		m.in.Proposals = append(m.in.Proposals, p)
		m.in.proposed += len(p.Command)
	}
	m.settle()
	return ok
}

func (m *mailbox) read(r replica.Read) (ok bool) {
	m.mu.Lock()
	if ok = len(m.in.Reads) < replica.ReadsMax; ok {
		m.in.Reads = append(m.in.Reads, r)
	}
	m.settle()
	return ok
}

// together has the owner see all writes and reads at once that add adds.
func (m *mailbox) together(add func()) {
	m.mu.Lock()
	m.adding++
	m.mu.Unlock()
	add()
	m.mu.Lock()
	m.adding--
	m.settle()
}

// settle unlocks the mailbox, and wakes its owner if there is more for it than it
// is too busy for.
func (m *mailbox) settle() {
	wake := m.adding == 0 && m.more()
	m.mu.Unlock()
	if wake {
		m.wake.Notify()
	}
}

func (m *mailbox) more() bool {
	return len(m.in.Proposals) > m.writes || len(m.in.Reads) > m.reads
}

// rest is called before the owner waits: what it is busy with. It reports whether
// something has come meanwhile that it is not too busy for.
func (m *mailbox) rest(writes, reads int) (more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes, m.reads = writes, reads
	return m.more()
}

// take empties the mailbox.
func (m *mailbox) take() inputs {
	m.mu.Lock()
	in := m.in
	m.in = inputs{}
	m.mu.Unlock()
	return in
}

// Receive is bus.Handler's.
func (m *mailbox) Receive(from uint64, msgs []*raftpb.Message) {
	m.put(func(in *inputs) {
		if len(in.Frames) < framesMax {
			in.Frames = append(in.Frames, member.Frame{From: from, Msgs: msgs})
		}
	})
}

// PeerLost is bus.Handler's.
func (m *mailbox) PeerLost(id uint64) {
	m.put(func(in *inputs) { in.Lost = append(in.Lost, id) })
}
