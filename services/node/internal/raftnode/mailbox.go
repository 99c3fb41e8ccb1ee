package raftnode

import (
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// inputs is what waits for the consensus goroutine.
type inputs struct {
	member.Inputs
	proposed int // bytes of proposals
}

// framesMax bounds the waiting batches of Raft messages. Further batches are dropped, as if the network had lost them.
const framesMax = 4096

// mailbox passes inputs from any goroutine to the consensus goroutine, which takes all waiting inputs at once. Its size is
// bounded. Proposals, reads, requests for the leader (Leads) and batches of Raft messages (Frames) have explicit limits. The
// other inputs are bounded by the tasks in progress.
type mailbox struct {
	mu sync.Mutex
	in inputs
	// writes and reads are how many proposals and reads may accumulate without waking the consensus goroutine: see rest.
	writes, reads int
	// adding counts the calls of together that are in progress.
	adding int
	wake   wait.Signal
}

func newMailbox() *mailbox { return &mailbox{wake: wait.NewSignal()} }

// put lets add change the inputs, and wakes the consensus goroutine.
func (m *mailbox) put(add func(*inputs)) {
	m.mu.Lock()
	add(&m.in)
	m.mu.Unlock()
	m.wake.Notify()
}

// propose adds a proposal, and read adds a read. Both return false if the mailbox is full. They wake the consensus goroutine only
// if that goroutine could act on the input now: see mailbox.rest.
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

// together calls add, and does not wake the consensus goroutine for the proposals and reads that add submits until add has
// returned. So they are normally handled in one step.
func (m *mailbox) together(add func()) {
	m.mu.Lock()
	m.adding++
	m.mu.Unlock()
	add()
	m.mu.Lock()
	m.adding--
	m.settle()
}

// settle unlocks the mailbox. It wakes the consensus goroutine if more proposals or reads are waiting than mailbox.rest has
// allowed.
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

// rest is called by the consensus goroutine before it sleeps. It sets how many proposals and reads may accumulate without a
// wake-up, and reports whether more than that are already waiting.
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

// Receive implements bus.Handler.
func (m *mailbox) Receive(from uint64, msgs []*raftpb.Message) {
	m.put(func(in *inputs) {
		if len(in.Frames) < framesMax {
			in.Frames = append(in.Frames, member.Frame{From: from, Msgs: msgs})
		}
	})
}

// PeerLost implements bus.Handler.
func (m *mailbox) PeerLost(id uint64) {
	m.put(func(in *inputs) { in.Lost = append(in.Lost, id) })
}
