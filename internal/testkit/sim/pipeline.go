package sim

import (
	"bytes"
	"strconv"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const pipelinedKey = "/pipelined"

// pipelines are stock clients: they send bursts of puts without waiting for the replies, have no message ids, and repeat nothing.
// Meanwhile the leader keeps handing over.
type pipelines struct {
	w      *world
	writes []*pipelinedWrite // the value of each put is its index here
}

type pipelinedWrite struct {
	revision int64 // of its acknowledgement, or 0
	applied  bool
	noEffect bool // its client was told that it had no effect
}

// pipelineConnection is a client's connection to one run of a node.
type pipelineConnection struct {
	n      *node
	life   int
	source resend.Source
	writes []*pipelinedWrite // in the order in which they were sent
}

func (o *Options) pipelineLoad() int64 {
	if o.lateLoad() > 0 { // its small window of message ids would soon forget those that a relay adds
		return 0
	}
	return o.Pipelines
}

func (w *world) startPipelines(load int64) {
	w.pipelines = &pipelines{w: w}
	for range 3 * load {
		w.pipelines.burst(&pipelineConnection{})
	}
	w.pipelines.handOver()
}

func (p *pipelines) handOver() {
	w := p.w
	w.after(w.between(300, 4000), func() {
		if w.ending {
			return
		}
		if n, to := w.leader(), w.nodes[w.rng.IntN(len(w.nodes))]; n != nil && n != to {
			n.arrive(func() { w.report.Handovers += one(n.replica.HandOverTo(to.id)) })
		}
		p.handOver()
	})
}

// burst sends some puts on a connection, which it first replaces if its node has ended. Half of the connections belong to one user,
// so that their relay cannot tell them apart.
func (p *pipelines) burst(c *pipelineConnection) {
	w := p.w
	if w.ending {
		return
	}
	if c.n == nil || !c.n.up || c.n.life != c.life || len(c.writes) > 1000 {
		n := w.nodes[w.rng.IntN(len(w.nodes))]
		c = &pipelineConnection{n: n, life: n.life, source: resend.Source{Principal: "pipelines"}}
		if w.chance(50) {
			c.source.Connection = strconv.FormatInt(w.id(), 10)
		}
	}
	size := 1 + w.rng.IntN(8)
	if w.chance(3) {
		size = 40
	}
	c.n.arrive(func() {
		for range size {
			p.put(c)
		}
	})
	w.after(w.between(0, 150), func() { p.burst(c) })
}

func (p *pipelines) put(c *pipelineConnection) {
	w, write := p.w, &pipelinedWrite{}
	put := &kvpb.PutRequest{Key: []byte(pipelinedKey), Value: strconv.AppendInt(nil, int64(len(p.writes)), 10)}
	p.writes, c.writes = append(p.writes, write), append(c.writes, write)
	c.n.writeFrom(c.source, &command.Command{Op: &command.Command_Put{Put: put}}, "", &request{
		applied: func(res mvcc.Result) {
			if res.Err == nil {
				write.revision = res.Revision
				w.report.Pipelined++
				c.checkOrder()
			}
		},
		refuse: func() { w.report.PipelinedFailed++ },
		refused: func() {
			w.report.PipelinedFailed++
			write.noEffect = true
			p.checkEffect(write)
		},
	})
}

func (c *pipelineConnection) checkOrder() {
	var last int64
	for _, write := range c.writes {
		if write.revision != 0 && write.revision <= last {
			c.n.w.fail("pipelined writes are out of order: revision %d was sent before revision %d", last, write.revision)
		}
		last = max(last, write.revision)
	}
}

func (p *pipelines) checkEffect(write *pipelinedWrite) {
	if write.applied && write.noEffect {
		p.w.fail("a pipelined write was applied, but its client was told that it had no effect")
	}
}

// committed judges the commands of an entry.
func (p *pipelines) committed(e mvcc.Entry, a *mvcc.Applied) {
	for i, c := range e.Commands {
		if res := a.Results[0][i]; res.Err != nil || res.Duplicate || !bytes.Equal(c.GetPut().GetKey(), []byte(pipelinedKey)) {
			continue
		}
		index, err := strconv.Atoi(string(c.GetPut().Value))
		if err != nil || p.writes[index].applied {
			p.w.fail("the pipelined write %s was applied twice", c.GetPut().Value)
		}
		p.writes[index].applied = true
		p.checkEffect(p.writes[index])
	}
}
