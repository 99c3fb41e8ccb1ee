package raftnode

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/core/replica"
)

// Proposer is the tag of a proposal or of a request for the leader. It gets one call: Done on
// the applier when the command was applied, or Fail.
type Proposer interface {
	Done(mvcc.Result)
	Fail(error)
}

// failer is what the tags of proposals and reads have in common.
type failer interface{ Fail(error) }

// Propose submits a command. Its tag is a Proposer, and for a client's also Forwardable.
func (n *Node) Propose(p replica.Proposal) {
	if !n.box.propose(p) {
		p.Tag.(Proposer).Fail(api.Errorf(api.KindOverloaded, "too many pending writes on this node: try again later"))
	}
}

// Together makes consensus see all proposals and reads that submit makes in one step.
func (n *Node) Together(submit func()) { n.box.together(submit) }

// OnLeader runs fn on the consensus goroutine if this node serves as leader. Otherwise the
// request is held or forwarded like a proposal. bytes is its size in memory.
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

// Recall calls done on the applier with the result that the state has for a command's message id.
func (n *Node) Recall(c *command.Command, done func(res mvcc.Result, found bool, err error)) {
	n.applier.put(member.ApplyItem{Call: func() { done(n.machine.Load().Recall(c)) }})
}

// Do runs fn on the consensus goroutine, without waiting for it.
func (n *Node) Do(fn func(*member.Member)) {
	n.box.put(func(in *inputs) { in.Calls = append(in.Calls, func() { fn(n.consensus.member) }) })
}

// Submit proposes a command for background work. The outcome shows only in the state.
func (n *Node) Submit(entry []byte) { n.Propose(n.background(entry)) }

// ChangeMembers is Submit for a change of the membership.
func (n *Node) ChangeMembers(c *command.Change) {
	n.OnLeader(n.background(nil), 0, func(m *member.Member, r member.Request) { m.Change(r, c) })
}

// background is a proposal that is never forwarded.
func (n *Node) background(entry []byte) replica.Proposal {
	return replica.Proposal{Command: entry, Deadline: n.Deadline(), Client: entry != nil, Passed: true, Tag: discard{}}
}

type discard struct{}

func (discard) Done(mvcc.Result) {}
func (discard) Fail(error)       {}

// TransferLeadership returns when this node does not lead, or ctx ends.
func (n *Node) TransferLeadership(ctx context.Context) {
	if n.Role().Leading {
		n.Do(func(m *member.Member) { m.Replica.HandOver(0) })
		wait.Until(ctx, func() bool { return !n.Role().Leading })
	}
}
