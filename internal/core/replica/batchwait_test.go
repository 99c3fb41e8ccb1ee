package replica_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
)

// readRounds returns a leader, and a function that adds reads to it at once.
func readRounds(t *testing.T) (*cluster, *replica.Replica, func(reads int)) {
	t.Helper()
	c := healthy(t, 3)
	c.lazy = true // a missing Wake stalls the reads
	leader := c.leader()
	return c, leader.replica, func(reads int) {
		for range reads {
			leader.read()
		}
		leader.told = true
	}
}

// readTime returns how long it takes until all reads are served.
func readTime(c *cluster, add func(int), reads int) int64 {
	began, want := c.now, c.reads+reads
	add(reads)
	c.until("the reads", func() bool { return c.reads == want })
	return c.now - began
}

func TestReturningReadersShareRounds(t *testing.T) {
	c, _, add := readRounds(t)
	readTime(c, add, 2000) // load
	readTime(c, add, 2000)
	beats, want := c.beats, c.reads+2000
	for range 4 { // the replies are followed by the next requests over 4 ms
		add(500)
		c.run(ms)
	}
	c.until("the reads", func() bool { return c.reads == want })
	if got := c.beats - beats; got > 2 {
		t.Errorf("%d heartbeats confirmed the reads, want those of one round", got)
	}
}

func TestFewReadersNeverWait(t *testing.T) {
	c, r, add := readRounds(t)
	for _, reads := range []int{1, 7, 1, 2} {
		readTime(c, add, reads)
		if r.MissingReads() != 0 {
			t.Errorf("after %d reads, the next round waits for %d", reads, r.MissingReads())
		}
	}
}

// A read after a burst waits for a bounded time, and rarely if that was without success before.
func TestReadAfterBurst(t *testing.T) {
	c, _, add := readRounds(t)
	alone, delayed := readTime(c, add, 1), 0
	const bursts = 200
	for range bursts {
		readTime(c, add, 1000)
		switch took := readTime(c, add, 1); {
		case took > alone+replica.Patience:
			t.Fatalf("a read took %d ms after a burst, and %d ms alone", took/ms, alone/ms)
		case took > alone+ms:
			delayed++
		}
	}
	if delayed == 0 || delayed > bursts/10 {
		t.Errorf("%d of %d reads were delayed", delayed, bursts)
	}
}
