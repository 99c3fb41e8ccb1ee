package replica_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// Who has much waiting does not make others wait for it: their writes come next, also
// when it has sent everything before them.
func TestSendersTakeTurns(t *testing.T) {
	c := healthy(t, 3)
	l := c.leader()
	const flood, others = 200, 10
	value := strings.Repeat("x", 100_000)
	for i := range flood {
		l.proposeFor("flood", fmt.Sprint("flood", i, value))
	}
	for i := range others {
		l.proposeFor(fmt.Sprint("other", i), fmt.Sprint("small", i))
		l.proposeFor("slow", fmt.Sprint("large", i, value))
	}
	c.until("all", func() bool { return len(c.acked) == 1+flood+2*others })
	floodAt := func(i int) uint64 { return c.acked[fmt.Sprint("flood", i, value)] }
	for i := range others {
		if at := c.acked[fmt.Sprint("small", i)]; at > floodAt(25) {
			t.Errorf("small write %d came at %d, after 25 writes of the flood, at %d", i, at, floodAt(25))
		}
		if at := c.acked[fmt.Sprint("large", i, value)]; at > floodAt(40) {
			t.Errorf("large write %d came at %d, after 40 writes of the flood, at %d", i, at, floodAt(40))
		}
	}
	for i := range flood - 1 {
		if floodAt(i) > floodAt(i+1) {
			t.Fatalf("writes %d and %d of one sender changed places", i, i+1)
		}
	}
}

// While the state machine lags, a flood waits in the queue, where others overtake it, and not in the log.
func TestFloodWaitsForTheStateMachine(t *testing.T) {
	for name, flood := range map[string]struct{ writes, bytes, committedMax int }{
		"small": {10_000, 0, 3 * 1024},
		"large": {100, 100_000, 50},
	} {
		t.Run(name, func(t *testing.T) {
			c := healthy(t, 3)
			l := c.leader()
			var held []*replica.ApplyTask
			l.applyLater = func(task *replica.ApplyTask) { held = append(held, task) }
			for i := range flood.writes {
				l.proposeFor("flood", fmt.Sprint("flood", i, strings.Repeat("x", flood.bytes)))
			}
			c.run(500 * ms)
			committed := 0
			l.applyLater, l.told = nil, true
			for _, task := range held {
				for _, e := range task.Entries {
					committed += len(e.Proposals)
				}
				l.apply(task)
			}
			if committed == 0 || committed > flood.committedMax {
				t.Errorf("%d writes were committed ahead of the state machine, want 1 to %d", committed, flood.committedMax)
			}
			c.until("all", func() bool { return len(c.acked) == 1+flood.writes })
		})
	}
}

// When no more can wait, those are refused who have most waiting.
func TestFullLineRefusesTheFlood(t *testing.T) {
	c := healthy(t, 3)
	l := c.leader()
	for i := range 20_000 {
		l.proposeFor("flood", fmt.Sprint("flood", i))
	}
	for i := range 100 {
		l.proposeFor(fmt.Sprint("other", i%7), fmt.Sprint("small", i))
	}
	c.until("an answer to each", func() bool { return len(c.acked)+c.refused == 1+20_000+100 })
	for i := range 100 {
		if c.acked[fmt.Sprint("small", i)] == 0 {
			t.Errorf("write %d of another sender was refused", i)
		}
	}
	if c.refused == 0 || c.acked["flood0"] == 0 {
		t.Errorf("%d writes of the flood were refused, and its first one is at %d", c.refused, c.acked["flood0"])
	}
}

// A write that waits for its turn says nothing of the disk, however long it does; one
// that the disk is at does.
func TestQueueIsNoSilentDisk(t *testing.T) {
	c := newCluster(t, 42, 3)
	began := int64(0)
	for _, id := range c.ids {
		c.nodes[id].crash()
		c.nodes[id].busy = func() int64 { return began }
		c.nodes[id].start()
	}
	c.until("a leader", func() bool { return c.leader() != nil })
	l := c.leader()
	term := l.role.Term
	l.hung = true
	l.propose("waits")
	for range 50 {
		c.run(100 * ms)
		began = c.now
		if !l.role.Serving || l.role.Term != term {
			t.Fatalf("a leader with a queue before its disk is now %+v", l.role)
		}
	}
	began = 0
	c.run(5000 * ms)
	if !l.role.Serving {
		t.Fatal("a leader whose disk has nothing to do gave up")
	}
	began = c.now
	c.until("another leader", func() bool { return !l.role.Serving && c.leader() != nil })
}
