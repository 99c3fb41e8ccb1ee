package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A follower that asks and the leader are a majority of three, so that nobody else
// is asked. They are none of five; and a replaced node may have voted for a later
// leader in its earlier life.
func TestFollowerReads(t *testing.T) {
	for _, c := range []struct {
		name     string
		size     int
		replaced bool
		beats    int
	}{
		{"of three", 3, false, 0},
		{"of five", 5, false, 4},
		{"replaced", 3, true, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := healthy(t, c.size)
			n := cluster.nodes[cluster.leader().id%uint64(c.size)+1]
			if c.replaced {
				n.crash()
				n.replaced = true
				n.start()
				cluster.run(500 * ms)
			}
			cluster.until("a leader to ask", func() bool { return n.role.Leader != 0 })
			before := cluster.reads
			n.read()
			cluster.until("the read", func() bool { return cluster.reads > before })
			if cluster.beats != c.beats {
				t.Errorf("%d heartbeats confirm a read, want %d", cluster.beats, c.beats)
			}
		})
	}
}

// A follower that reads what was just written does not wait until it is told of the
// new commit index.
func TestFollowerReadsAtOnce(t *testing.T) {
	c := healthy(t, 3)
	for _, round := range []string{"a", "b", "c"} { // of several writers, so that notices wait for the next append
		for _, writer := range []string{"1", "2", "3"} {
			c.leader().propose(round + writer)
		}
		c.until("the writes", func() bool { return c.acked[round+"3"] > 0 })
	}
	c.nodes[c.leader().id%3+1].read()
	before := c.reads
	if c.run(3 * ms); c.reads == before {
		t.Error("the read waits")
	}
}

// A leader that votes alone tells nobody of an index before it has committed an entry of
// its own term: it does not know yet how far it had come.
func TestAloneLeaderKnowsItsTermFirst(t *testing.T) {
	c := healthy(t, 1)
	l, from := c.leader(), uint64(2) // a learner
	l.crash()
	l.start()
	asked, answered := 0, uint64(0)
	c.until("an answer", func() bool {
		if !l.role.Leading {
			return false
		}
		asked++
		l.replica.Receive(from, []*raftpb.Message{{Type: raftpb.MsgReadIndex.Enum(), From: &from, To: &l.id, Entries: []*raftpb.Entry{{Data: make([]byte, 8)}}}})
		e := l.replica.Effects()
		for _, m := range e.Send {
			if m.GetType() == raftpb.MsgReadIndexResp {
				answered = m.GetIndex()
			}
		}
		l.perform(e)
		return answered > 0
	})
	if first := c.acked["first"]; answered < first || asked < 2 {
		t.Errorf("question %d was answered with index %d, entry %d had been acknowledged", asked, answered, first)
	}
}

// Reads that come while a round is under way begin the next one as soon as it is back,
// whether or not anything else wakes the node.
func TestNextRoundBeginsAtOnce(t *testing.T) {
	for _, who := range []string{"leader", "follower"} {
		t.Run(who, func(t *testing.T) {
			c := healthy(t, 3)
			n := c.leader()
			if who == "follower" {
				n = c.nodes[n.id%3+1]
			}
			c.run(20 * ms) // until everybody knows what is committed
			c.lazy = true
			for range 2 {
				n.read()
				n.step()
			}
			before := c.reads
			if c.run(5 * ms); c.reads != before+2 {
				t.Errorf("%d of 2 reads are done", c.reads-before)
			}
		})
	}
}
