package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// latencyCase is the parameters of a latency row.
type latencyCase struct {
	op        string
	roundTrip time.Duration // between servers
	to        place
	rate      int // per second; 0: one request at a time
}

var (
	latencyOps    = []string{"put", "get", "watch"}
	latencyPlaces = []place{everywhere, atLeader}
	// headlineLatency is also measured for sustainedFactor times --time.
	headlineLatency = latencyCase{roundTrip: 2 * time.Millisecond, to: everywhere, rate: 1000}
)

const (
	latencyConnections = 6
	// loneRate is the rate of requests that never overlap.
	loneRate = 100
	// inFlightMax requests may be unanswered. Later ones wait, and that time counts.
	inFlightMax = 4096
	latencyCall = 10 * time.Second
)

func (c latencyCase) name() string {
	return fmt.Sprintf("latency-%s/%gms/%s/%s", c.op, c.roundTrip.Seconds()*1000, c.placeName(), c.rateName())
}

func (c latencyCase) placeName() string {
	if c.to == atLeader {
		return "leader"
	}
	return "all"
}

func (c latencyCase) rateName() string {
	if c.rate == 0 {
		return "lone"
	}
	return strconv.Itoa(c.rate)
}

// latencyRows share a cluster behind a relay.
func latencyRows(roundTrips []time.Duration, rates []int) (rows []row) {
	add := func(name string, c latencyCase, factor int) {
		needs := put
		if c.op == "watch" {
			needs = watching
		}
		rows = append(rows, row{name: name, needs: needs, relayed: true, long: factor > 1,
			run: func(ctx context.Context, b *bench, s system) (result, error) {
				return b.latency(ctx, s, c, name, time.Duration(factor)*b.time)
			}})
	}
	for _, op := range latencyOps[:2] {
		c := headlineLatency
		c.op = op
		add(c.name()+"/sustained", c, sustainedFactor)
	}
	for _, roundTrip := range roundTrips {
		for _, rate := range append([]int{0}, rates...) {
			for _, op := range latencyOps {
				for _, to := range latencyPlaces {
					c := latencyCase{op, roundTrip, to, rate}
					add(c.name(), c, 1)
				}
			}
		}
	}
	return rows
}

// request does the nth request, and returns when it was complete.
type request func(ctx context.Context, n int) (time.Time, error)

// span is a period of time.
type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

// timing is a request, from its due time to its completion.
type timing struct {
	span
	sent time.Time
}

func (b *bench) latency(ctx context.Context, s system, c latencyCase, name string, d time.Duration) (r result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if b.relay.setRoundTrip(c.roundTrip) {
		wait.Sleep(ctx, time.Second) // real distances do not change under load
	}
	session, err := s.open(ctx, latencyConnections, c.to)
	if err != nil {
		return r, err
	}
	defer session.close()
	do, err := b.requestOf(ctx, session, c.op)
	if err != nil {
		return r, err
	}
	load, err := startOpenLoop(ctx, c.rate, do)
	if err != nil {
		return r, err
	}
	var window span
	var traces func() ([]activity, error)
	r = b.window(ctx, s.servers(), d, func() {
		traces = b.trace(ctx, s, name, d)
		window.from = time.Now()
	}, func() { window.to = time.Now() })
	timings := load.stop(window)
	all := newLatencies()
	for _, s := range timings {
		all.record(s.length())
	}
	r.Ops, r.latency = all.TotalCount(), all.summary()
	load.errs.into(&r)
	activities, err := traces()
	r.Tail = explainTail(activities, timings, window)
	return r, errors.Join(err, b.relay.checkBypass(), ctx.Err())
}

func (b *bench) requestOf(ctx context.Context, session session, op string) (request, error) {
	if op == "watch" {
		return b.putToWatcher(ctx, session)
	}
	k := put
	if op == "get" {
		k = get
	}
	return func(ctx context.Context, n int) (time.Time, error) {
		err := session.do(ctx, k, n, b.key(rand.IntN(b.keys)), b.value)
		return time.Now(), err
	}, nil
}

// putToWatcher has each connection watch one key. A request puts one of them, and is complete
// when the watcher has the event.
func (b *bench) putToWatcher(ctx context.Context, session session) (request, error) {
	var waiting sync.Map // by the id in the value
	for c := range latencyConnections {
		err := session.watch(ctx, c, b.key(c), func(_ int64, value []byte) {
			if delivered, ok := waiting.LoadAndDelete(binary.BigEndian.Uint64(value)); ok {
				delivered.(chan time.Time) <- time.Now()
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, n int) (time.Time, error) {
		id, delivered := rand.Uint64(), make(chan time.Time, 1)
		waiting.Store(id, delivered)
		value := append(binary.BigEndian.AppendUint64(nil, id), b.value[8:]...)
		if err := session.do(ctx, put, n, b.key(rand.IntN(latencyConnections)), value); err != nil {
			return time.Now(), err
		}
		select {
		case at := <-delivered:
			return at, nil
		case <-ctx.Done():
			return time.Now(), errors.New("the watcher did not get the event")
		}
	}, nil
}

// openLoop sends requests at the times of a Poisson process, whether or not earlier ones are complete.
type openLoop struct {
	stopping atomic.Bool
	wg       sync.WaitGroup
	errs     tally

	mu      sync.Mutex
	timings []timing
}

// startOpenLoop starts requests at a rate per second. With 0, each follows a pause after the previous one.
func startOpenLoop(ctx context.Context, rate int, do request) (*openLoop, error) {
	timer, err := newPreciseTimer()
	if err != nil {
		return nil, err
	}
	l, slots := &openLoop{}, make(chan struct{}, inFlightMax)
	one := func(n int, due time.Time) {
		ctx, cancel := context.WithTimeout(ctx, latencyCall)
		defer cancel()
		sent := time.Now()
		done, err := do(ctx, n)
		if err != nil {
			l.errs.add(err)
		}
		l.record(timing{span{due, done}, sent})
		<-slots
	}
	arrivals := rand.New(rand.NewPCG(1, uint64(rate))) // the same for all systems
	pause := func(rate int) time.Duration {
		return time.Duration(arrivals.ExpFloat64() * float64(time.Second) / float64(rate))
	}
	l.wg.Go(func() {
		defer timer.Close()
		due := time.Now()
		for n := 0; !l.stopping.Load(); n++ {
			timer.sleepUntil(due)
			slots <- struct{}{}
			at := due
			if rate == 0 {
				one(n, at)
				due = time.Now().Add(pause(loneRate))
			} else {
				l.wg.Go(func() { one(n, at) })
				due = due.Add(pause(rate))
			}
		}
		// An overloaded system has not even been sent these. They count with their time so far.
		for now := time.Now(); rate > 0 && due.Before(now); due = due.Add(pause(rate)) {
			l.record(timing{span{due, now}, now})
		}
	})
	return l, nil
}

func (l *openLoop) record(s timing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timings = append(l.timings, s)
}

// stop waits for the requests in flight, and returns those that were due in a window.
func (l *openLoop) stop(window span) (timings []timing) {
	l.stopping.Store(true)
	l.wg.Wait()
	for _, s := range l.timings {
		if !s.from.Before(window.from) && s.from.Before(window.to) {
			timings = append(timings, s)
		}
	}
	return timings
}
