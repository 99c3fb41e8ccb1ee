package console

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// sampler polls the cluster's status, so that a page can show the current and recent status without waiting.
type sampler struct {
	c      *client.Client
	cancel context.CancelFunc
	first  chan struct{} // closed after the first sample

	mu      sync.Mutex
	samples []sample // the newest one last
	fanouts []fanout // the fan-outs that answered the last health check

	examiner examiner
}

// sample is the cluster at one moment.
type sample struct {
	At       time.Time
	Members  []memberView
	Revision int64
	Err      error // why the member list is unavailable
	served   map[string]requestTotals
	statuses []client.NodeStatus // only in the newest sample
}

// requestTotals counts the requests that a node has served since it started.
type requestTotals struct {
	reads, writes   int64
	tries, tryTimes int64 // the number and total duration of writes, including failed ones
}

func newSampler(c *client.Client) *sampler {
	ctx, cancel := context.WithCancel(context.Background())
	p := &sampler{c: c, cancel: cancel, first: make(chan struct{})}
	go p.run(ctx)
	return p
}

func (p *sampler) stop() { p.cancel() }

func (p *sampler) run(ctx context.Context) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		l := settled(ctx, p.last(), p.sample)
		p.mu.Lock()
		if len(p.samples) == samplesMax {
			p.samples = append(p.samples[:0], p.samples[1:]...)
		}
		if n := len(p.samples); n > 0 {
			p.samples[n-1].statuses = nil
		}
		p.samples = append(p.samples, l)
		if len(p.samples) == 1 {
			close(p.first)
		}
		p.mu.Unlock()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// settled takes the sample of the cluster's status that follows last. If the quorum seems to be newly lost, it first waits for an
// election to finish, as requests do, and takes the sample again.
func settled(ctx context.Context, last sample, take func(context.Context) sample) sample {
	lost := func(s sample) bool { return len(s.Members) > 0 && !s.quorate() }
	for deadline := time.Now().Add(electionWait); ; {
		if s := take(ctx); !lost(s) || lost(last) || time.Now().After(deadline) || !wait.Sleep(ctx, electionPoll) {
			return s
		}
	}
}

func (p *sampler) sample(ctx context.Context) sample {
	ctx, cancel := context.WithTimeout(ctx, 2*sampleEvery)
	defer cancel()
	all, err := p.c.StatusAll(ctx)
	l := sample{At: time.Now(), Members: membersOf(all), Err: err, statuses: all}
	answering := 0
	for _, m := range l.Members {
		l.Revision = max(l.Revision, m.Revision)
		if m.Answers {
			answering++
		}
	}
	l.served = p.served(ctx, answering)
	return l
}

// last returns the newest sample, or the zero value before the first.
func (p *sampler) last() sample {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.samples) == 0 {
		return sample{}
	}
	return p.samples[len(p.samples)-1]
}

// all returns the samples so far. It waits for the first one, unless ctx ends.
func (p *sampler) all(ctx context.Context) ([]sample, error) {
	select {
	case <-p.first:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]sample{}, p.samples...), nil
}
