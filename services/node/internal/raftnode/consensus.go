package raftnode

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/bus"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// consensus is the goroutine that owns the member.Member. It passes the inputs from the node's mailbox to the member, and carries
// out the actions (member.Effects) that the member returns.
type consensus struct {
	node      *Node
	box       *mailbox
	opened    member.Applied // the lease timers of the loaded state, until Start passes them to the member
	member    *member.Member
	transport bus.Transport

	crowd    bool  // the last ReadIndex round confirmed more than one read
	measured int64 // when Node.quorumLatency was updated
}

// run serves until ctx ends.
func (c *consensus) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer c.recoverLostLog()
	for ctx.Err() == nil {
		if writes, reads := c.busy(); !c.box.rest(writes, reads) {
			wait := c.member.Wake() - c.node.Now()
			if writes > 0 || reads > 0 {
				wait = min(wait, replica.Patience)
			}
			timer.Reset(time.Duration(wait))
			select {
			case <-ctx.Done():
				return
			case <-c.box.wake:
				if c.crowd {
					runtime.Gosched() // let runnable goroutines add their reads to the next quorum round
				}
			case <-timer.C:
			}
		}
		c.step(c.box.take())
	}
}

// busy returns how many proposals and reads may accumulate in the mailbox before the consensus goroutine must be woken.
func (c *consensus) busy() (writes, reads int) {
	writes, inRound := c.member.Replica.Busy()
	if inRound {
		return writes, math.MaxInt
	}
	return writes, max(c.member.Replica.MissingReads()-1, 0)
}

// step passes all inputs to the member, and performs the resulting effects.
func (c *consensus) step(in inputs) {
	c.node.opts.Metrics.proposals.Add(float64(len(in.Proposals)))
	now := c.node.Now()
	c.member.Step(now, in.Inputs)
	for {
		c.perform(c.member.Effects())
		if !c.member.Pending() {
			break
		}
	}
	c.node.commit.Store(c.member.Replica.Commit())
	c.node.leaderHeard.Store(now - c.member.Replica.LeaderSilence())
	if now-c.measured >= replica.TickNanos {
		c.measured = now
		c.node.quorumLatency.Store(c.member.Replica.QuorumLatency())
	}
}

func (c *consensus) perform(e member.Effects) {
	if e.Role != nil {
		c.node.setRole(e.Role)
	}
	if e.Move != nil {
		c.node.moving(e.Move)
	}
	c.send(e.Send)
	if e.Log != nil {
		c.node.appender.put(*e.Log)
	}
	if e.Apply != nil {
		c.node.applier.put(member.ApplyItem{Task: e.Apply})
	}
	for _, m := range e.Snapshots {
		c.node.snapshots.send(m)
	}
	if e.Unused != nil {
		c.node.snapshots.drop(e.Unused)
	}
	for _, rel := range e.Reads {
		c.crowd = len(rel.Reads) > 1
		c.node.readers.release(rel)
	}
	for _, rf := range e.Refused {
		rf.Tag.(failer).Fail(rf.Err)
	}
	for _, rd := range e.RefusedReads {
		what := "read"
		if rd.Term != 0 {
			what = "request"
		}
		rd.Tag.(Reader).Fail(member.ErrNoLeader(what))
	}
	for _, p := range e.Expired {
		p.Tag.(failer).Fail(api.Errorf(api.KindTimeout, "no quorum confirmed the write in time: it may have taken effect or may still do so; repeat it with the same %s to find out", api.HeaderMsgID))
	}
}

// send passes messages to the transport, in one batch for each peer.
func (c *consensus) send(msgs []*raftpb.Message) {
	for len(msgs) > 0 {
		to := msgs[0].GetTo()
		var batch, rest []*raftpb.Message
		for _, m := range msgs {
			if m.GetTo() == to {
				batch = append(batch, m)
			} else {
				rest = append(rest, m)
			}
		}
		if !c.transport.Send(to, batch) {
			c.node.Do(func(m *member.Member) { m.Replica.Unreachable(to) })
		}
		msgs = rest
	}
}

func (n *Node) setRole(role *replica.Role) {
	n.role.Store(role)
	n.opts.Metrics.led(role.Leader)
	n.observer.RoleChanged(*role)
	switch log := n.opts.Log; {
	case role.Serving:
		log.Info("leading and serving writes", "term", role.Term)
	case role.Leading:
		log.Info("leading, not serving writes yet", "term", role.Term)
	case role.Leader != 0:
		log.Info("following", "leader", n.opts.Cluster.NameOf(role.Leader), "term", role.Term)
	default:
		log.Info("no leader is known", "term", role.Term)
	}
}

func (n *Node) moving(move *replica.Move) {
	n.opts.Metrics.transfers.WithLabelValues(string(move.Reason)).Inc()
	n.opts.Log.Warn("transferring leadership: "+move.Detail, "to", n.opts.Cluster.NameOf(move.To), "reason", move.Reason)
}

// recoverLostLog turns two of Raft's panics into errors that make the node rebuild its data from the other members. The first
// panic means that the leader relies on entries that this node has acknowledged but no longer has. The second means that the
// leader would overwrite entries that this node knows to be committed.
func (c *consensus) recoverLostLog() {
	r := recover()
	switch text := fmt.Sprint(r); {
	case r == nil:
	case strings.HasPrefix(text, "raft: tocommit("):
		c.node.opts.Fail(fmt.Errorf("%w: %s", cluster.ErrRolledBack, text))
	case strings.HasPrefix(text, "raft: ") && strings.Contains(text, "conflict with committed entry"):
		c.node.opts.Fail(fmt.Errorf("%w: %s", cluster.ErrForgotten, text))
	default:
		panic(r)
	}
}
