//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/pipeline"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// stockPipeline sends bursts of writes without Request-Ordered, and records each write.
type stockPipeline struct {
	stockConn
	exchange pipeline.Exchange
	// firstID is the client id of a burst's first write. Each has its own, because they overlap.
	firstID int
	bursts  int
	// term is the Raft term of the last reply.
	term int64
}

// pipeline sends bursts until the phase ends.
func (s stockConn) pipeline(firstID int, rng *rand.Rand) {
	p := &stockPipeline{stockConn: s, exchange: pipeline.NewExchange(s.nc), firstID: firstID}
	client := &pipeline.Client{Rand: rng}
	client.Send = func(ctx context.Context, writes []pipeline.Write) { client.Ordered = p.send(ctx, writes) }
	s.l.every(pipelineBurst*s.l.pace, func() {
		ctx, cancel := context.WithTimeout(s.link.context(), stockPatience)
		defer cancel()
		if err := client.Burst(ctx, pipelineBurst); err != nil {
			s.l.c.fail("pipelined writes of the stock client %d changed their order: %v", firstID, err)
		}
	})
}

// send reports whether the protocol promises the order of the burst. It does while the node knows the leader, and the
// leader does not change. A client cannot see the former, so the order counts only between two faults.
func (p *stockPipeline) send(ctx context.Context, writes []pipeline.Write) (ordered bool) {
	edges := p.l.c.faultEdges.Load()
	ops, requests := p.prepare(writes)
	answered := make([]bool, len(ops))
	ordered = edges%2 == 0
	p.exchange(ctx, requests, func(i int, reply *nats.Msg) {
		answered[i] = true
		err := p.decode(&ops[i], reply)
		p.record(ops[i], err)
		if err != nil {
			return
		}
		writes[i].Revision = number(reply, api.HeaderRevision)
		term := number(reply, api.HeaderTerm)
		ordered = ordered && term != 0 && term == p.term
		p.term = term
	})
	for i, op := range ops {
		if !answered[i] {
			p.record(op, api.Errorf(api.KindTimeout, "no reply"))
		}
	}
	if !ordered || p.l.c.faultEdges.Load() != edges {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count.OrderedBursts++
	return true
}

// prepare returns the operations and messages of a burst. It prefixes each value, to make it unique.
func (p *stockPipeline) prepare(writes []pipeline.Write) (ops []check.Op, requests []*nats.Msg) {
	p.bursts++
	for i, w := range writes {
		key := fmt.Appendf(nil, "/stock/%d/%s", p.firstID, w.Key)
		op := check.Op{Client: p.firstID + i, Call: p.l.rec.now(), Request: &kvpb.DeleteRangeRequest{Key: key}}
		if w.Value != nil {
			op.Request = &kvpb.PutRequest{Key: key, Value: fmt.Appendf(nil, "p%d-%d-%d-%s", p.l.phase, p.bursts, i, w.Value)}
		}
		ops, requests = append(ops, op), append(requests, p.message(&op))
	}
	return ops, requests
}
