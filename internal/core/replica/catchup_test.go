package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestLaggingFollowerIsServedStepByStep(t *testing.T) {
	c, follower, _ := withStalledFollower(t)
	leader := c.leader()
	for i := range 150 { // several windows, with one entry per message
		leader.propose(fmt.Sprint(i, strings.Repeat("x", 200<<10)))
		c.run(10 * ms)
	}
	follower.hung = false
	follower.step()
	c.now += 10 * ms
	c.net.Deliver(c.now) // the acknowledgements of a whole window
	for step, want := range []int{1, 1, 1, 4, 1, 1} {
		if step == 2 { // the follower must get more than the log grows by
			leader.propose(strings.Repeat("y", 200<<10))
		}
		e, entries := leader.replica.Effects(), 0
		for _, m := range e.Send {
			if m.GetType() == raftpb.MsgApp && m.GetTo() == follower.id {
				entries += len(m.GetEntries())
			}
		}
		if wait := leader.replica.Wake() - c.now; entries != want || wait != 1 {
			t.Fatalf("step %d sent %d entries, and the next is due in %d ns; want %d and 1", step, entries, wait, want)
		}
		leader.perform(e)
		c.now++
		leader.replica.Advance(c.now)
	}
	c.until("the follower has caught up", func() bool { return follower.applied == leader.applied })
}

// A follower that returns answers all the heartbeats that have waited for it at once.
func TestBurstOfHeartbeatResponsesCostsOneRead(t *testing.T) {
	c, follower, _ := withStalledFollower(t)
	leader := c.leader()
	for i := range 5 {
		leader.propose(fmt.Sprint(i, strings.Repeat("x", 200<<10)))
		c.run(10 * ms)
	}
	leader.replica.Unreachable(follower.id) // raft probes its log from now on
	for step := range 2 {
		c.now++
		leader.replica.Advance(c.now)
		for range 100 {
			leader.replica.Receive(follower.id, []*raftpb.Message{
				{Type: raftpb.MsgHeartbeatResp.Enum(), From: &follower.id, To: &leader.id, Term: new(leader.role.Term)},
			})
		}
		e, appends := leader.replica.Effects(), 0
		for _, m := range e.Send {
			if m.GetType() == raftpb.MsgApp && m.GetTo() == follower.id {
				appends++
			}
		}
		if appends != 1 {
			t.Fatalf("step %d made %d appends, want 1", step, appends)
		}
		leader.perform(e)
	}
	follower.hung = false
	c.until("the follower has caught up", func() bool { return follower.applied == leader.applied })
}
