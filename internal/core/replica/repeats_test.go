package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

const largeWrite = 200_000

func TestRepeatIsNotReplicated(t *testing.T) {
	c := healthy(t, 3)
	leader := c.leader()
	leader.setRoundTrip(400 * ms)
	propose := func(tag, letter string, wait int64) {
		command := []byte(strings.Repeat(letter, largeWrite))
		leader.replica.Propose(replica.Proposal{Command: command, MsgID: "id", Deadline: c.now + wait, Tag: tag})
	}
	propose("first", "a", 100*ms)
	propose("queued with it", "a", second)
	propose("impatient", "a", 100*ms)
	c.run(200 * ms)
	propose("after its deadline", "a", second)
	propose("another command", "b", second)
	c.run(2 * second)
	index := c.acked["queued with it"]
	if index == 0 || c.acked["after its deadline"] != index || c.acked["another command"] != index+1 {
		t.Errorf("acknowledged at %v", c.acked)
	}
	if c.unknown != 2 || c.acked["impatient"] != 0 {
		t.Errorf("%d proposals expired, want 2", c.unknown)
	}
	if copies := c.entryBytes / largeWrite; copies != 4 {
		t.Errorf("two commands were sent to two followers in %d copies", copies)
	}
}

func TestHungFollowerGetsEntriesOnce(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("first copy lost: ", lost), func(t *testing.T) {
			c := healthy(t, 3)
			c.run(second)
			leader := c.leader()
			follower := c.nodes[leader.id%3+1]
			follower.hung, follower.asleep = true, lost
			leader.replica.Unreachable(follower.id) // raft probes it from now on
			leader.propose(strings.Repeat("x", largeWrite))
			c.run(100 * ms)
			follower.asleep = false
			c.run(10 * second)
			if copies := c.entryBytes / largeWrite; copies > 3 {
				t.Errorf("%d copies were sent to two followers", copies)
			}
			follower.hung = false
			c.until("the follower to catch up", func() bool { return follower.applied == leader.applied })
		})
	}
}
