package raftnode

import (
	"context"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Proposer receives the result of a proposal, or of a request for the leader. It is stored in the Tag of the replica.Proposal.
// Either Done is called, on the applier's goroutine once the command has been applied, or Fail is called.
type Proposer interface {
	Done(mvcc.Result)
	Fail(error)
}

// failer is the method that Proposer and Reader have in common.
type failer interface{ Fail(error) }

// Propose submits a command. Its tag must be a Proposer.
func (n *Node) Propose(p replica.Proposal) {
	if !n.box.propose(p) {
		p.Tag.(Proposer).Fail(api.Errorf(api.KindOverloaded, "too many pending writes on this node: try again later"))
	}
}

// Together calls submit. The proposals and reads that submit makes do not wake the consensus goroutine until submit has returned,
// so they are normally handled in one step.
func (n *Node) Together(submit func()) { n.box.together(submit) }

// OnLeader runs fn on the consensus goroutine if this node serves as leader. Otherwise the
// request is held or refused like a proposal. bytes is its size in memory.
func (n *Node) OnLeader(p replica.Proposal, bytes int, fn func(*member.Member, member.Request)) {
	r := member.Request{Proposal: p, Bytes: bytes, Lead: func(r member.Request) { fn(n.consensus.member, r) }}
	full := false
	n.box.put(func(in *inputs) {
		full = p.Priority != replica.Urgent && len(in.Leads) >= leadsMax
		if !full {
			in.Leads = append(in.Leads, r)
		}
	})
	if full {
		p.Tag.(Proposer).Fail(api.Errorf(api.KindOverloaded, "too many pending requests on this node: try again later"))
	}
}

// Recall looks up the stored result for a command's message id, and passes it to done on the applier's goroutine.
func (n *Node) Recall(c *command.Command, done func(res mvcc.Result, found bool, err error)) {
	n.applier.put(member.ApplyItem{Call: func() { done(n.machine.Load().Recall(c)) }})
}

// Do runs fn on the consensus goroutine, without waiting for it.
func (n *Node) Do(fn func(*member.Member)) {
	n.box.put(func(in *inputs) { in.Calls = append(in.Calls, func() { fn(n.consensus.member) }) })
}

// Submit proposes a command for background work. The caller gets no result, and can see the outcome only in the state.
func (n *Node) Submit(entry []byte) { n.Propose(n.background(entry)) }

// ChangeMembers proposes a change of the membership in the background, as Submit does for a command.
func (n *Node) ChangeMembers(c *command.Change) {
	n.OnLeader(n.background(nil), 0, func(m *member.Member, r member.Request) { m.Change(r, c) })
}

// background returns a proposal whose result is discarded.
func (n *Node) background(entry []byte) replica.Proposal {
	return replica.Proposal{Command: entry, Deadline: n.Deadline(), Client: entry != nil, Tag: discard{}}
}

type discard struct{}

func (discard) Done(mvcc.Result) {}
func (discard) Fail(error)       {}

// TransferLeadership asks Raft to hand over to another voter, and waits until this node is not the leader or ctx ends.
func (n *Node) TransferLeadership(ctx context.Context) {
	if n.Role().Leading {
		n.Do(func(m *member.Member) { m.Replica.HandOver(0) })
		wait.Until(ctx, func() bool { return !n.Role().Leading })
	}
}
