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

// stockPipeline sends bursts of writes, and records each write.
type stockPipeline struct {
	stockConn
	exchange pipeline.Exchange
	// firstID is the client id of a burst's first write. Each has its own, because they overlap.
	firstID int
	bursts  int
}

// pipeline sends bursts until the phase ends.
func (s stockConn) pipeline(firstID int, rng *rand.Rand) {
	p := &stockPipeline{stockConn: s, exchange: pipeline.NewExchange(s.nc), firstID: firstID}
	client := &pipeline.Client{Send: p.send, Ordered: true, Rand: rng}
	s.l.every(pipelineBurst*s.l.pace, func() {
		ctx, cancel := context.WithTimeout(s.link.context(), stockPatience)
		defer cancel()
		if err := client.Burst(ctx, pipelineBurst); err != nil {
			s.l.c.fail("pipelined writes of the stock client %d changed their order: %v", firstID, err)
		}
	})
}

// send sends a burst. The exchange ignores one during which the connection has changed.
func (p *stockPipeline) send(ctx context.Context, writes []pipeline.Write) {
	ops, requests := p.prepare(writes)
	answered := make([]bool, len(ops))
	p.exchange(ctx, requests, func(i int, reply *nats.Msg) {
		answered[i] = true
		err := p.decode(&ops[i], reply)
		p.record(ops[i], err)
		if err != nil {
			return
		}
		writes[i].Revision = number(reply, api.HeaderRevision)
	})
	for i, op := range ops {
		if !answered[i] {
			p.record(op, api.Errorf(api.KindTimeout, "no reply"))
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count.OrderedBursts++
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
