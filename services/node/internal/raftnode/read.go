package raftnode

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
)

// Reader is a read request that waits in the node. Either Run is called with a state that is new enough for the read, or Fail is
// called.
type Reader interface {
	Run(*mvcc.Published)
	Fail(error)
}

// BudgetedReader is a Reader that may scan many keys. If it stops with ErrExpensive,
// it is run again by the workers for expensive reads.
type BudgetedReader interface {
	Reader
	Scheduled
	Spend(bytes int) error // an mvcc.Budget
	Expensive() bool
	Left() time.Duration // the time until its client stops waiting
}

// Read runs r as a linearizable read: after a quorum has confirmed the leader, and the state has everything that was committed
// when Read was called. The read fails if no leader is found, or at the earlier of deadline and the node's default Deadline.
func (n *Node) Read(r Reader, deadline int64) {
	if !n.box.read(replica.Read{Deadline: min(deadline, n.Deadline()), Tag: r}) {
		r.Fail(errReadsWait)
	}
}

// Await runs reads without a quorum round, as soon as the state has reached the index or revision that they require.
func (n *Node) Await(a member.Awaited) { n.readers.await(a) }

// ReadsWaiting counts the reads that wait for a newer state.
func (n *Node) ReadsWaiting() int { return n.readers.count() }

// Barrier returns nil once the state has everything that was committed when it was called.
func (n *Node) Barrier(ctx context.Context) error {
	done := make(chan error, 1)
	n.Read(probe(func(err error) { done <- err }), n.Deadline())
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.New("no quorum responded in time")
	}
}

// probe is a read that only reports whether it could be served.
type probe func(error)

func (p probe) Run(*mvcc.Published) { p(nil) }
func (p probe) Fail(err error)      { p(err) }
