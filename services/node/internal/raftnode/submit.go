package raftnode

import (
	"context"

	"github.com/kvorum/kvorum/internal/core/mvcc"
)

// SubmitAndWait is like Submit, but waits until the command has been applied or has failed, or until ctx ends.
func (n *Node) SubmitAndWait(ctx context.Context, entry []byte) error {
	p, done := n.background(entry), make(outcome, 1)
	p.Tag = done
	n.Propose(p)
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// outcome receives the error of a proposal, or nil.
type outcome chan error

func (o outcome) Done(res mvcc.Result) {
	if res.Err != nil {
		o.Fail(res.Err)
	} else {
		o.Fail(nil)
	}
}

func (o outcome) Fail(err error) {
	select {
	case o <- err:
	default:
	}
}
