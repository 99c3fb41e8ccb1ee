package health

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Sampler polls the cluster's status, so that a page can show the current and recent status without waiting.
type Sampler struct {
	c      *client.Client
	cancel context.CancelFunc
	first  chan struct{} // closed after the first sample

	mu      sync.Mutex
	samples []Sample // the newest one last

	examiner examiner
}

// Sample is the cluster at one moment.
type Sample struct {
	At       time.Time
	Members  []Member
	Revision int64
	Err      error // why the member list is unavailable
	Served   map[string]RequestTotals
	Statuses []client.NodeStatus // only in the newest sample
}

// RequestTotals counts the requests that a node has served since it started.
type RequestTotals struct {
	Reads, Writes   int64
	Tries, TryTimes int64 // the number and total duration of writes, including failed ones
}

func NewSampler(c *client.Client) *Sampler {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Sampler{c: c, cancel: cancel, first: make(chan struct{})}
	go p.run(ctx)
	return p
}

func (p *Sampler) Stop() { p.cancel() }

func (p *Sampler) run(ctx context.Context) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		l := settled(ctx, p.Last(), p.sample)
		p.mu.Lock()
		if len(p.samples) == SamplesMax {
			p.samples = append(p.samples[:0], p.samples[1:]...)
		}
		if n := len(p.samples); n > 0 {
			p.samples[n-1].Statuses = nil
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
func settled(ctx context.Context, last Sample, take func(context.Context) Sample) Sample {
	lost := func(s Sample) bool { return len(s.Members) > 0 && !s.Quorate() }
	for deadline := time.Now().Add(electionWait); ; {
		if s := take(ctx); !lost(s) || lost(last) || time.Now().After(deadline) || !wait.Sleep(ctx, electionPoll) {
			return s
		}
	}
}

func (p *Sampler) sample(ctx context.Context) Sample {
	ctx, cancel := context.WithTimeout(ctx, 2*sampleEvery)
	defer cancel()
	all, err := p.c.StatusAll(ctx)
	l := Sample{At: time.Now(), Members: membersOf(all), Err: err, Statuses: all}
	answering := 0
	for _, m := range l.Members {
		l.Revision = max(l.Revision, m.Revision)
		if m.Answers {
			answering++
		}
	}
	l.Served = p.served(ctx, answering)
	return l
}

// Last returns the newest sample, or the zero value before the first.
func (p *Sampler) Last() Sample {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.samples) == 0 {
		return Sample{}
	}
	return p.samples[len(p.samples)-1]
}

// All returns the samples so far. It waits for the first one, unless ctx ends.
func (p *Sampler) All(ctx context.Context) ([]Sample, error) {
	select {
	case <-p.first:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]Sample{}, p.samples...), nil
}
