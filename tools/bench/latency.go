package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// latencyCase is the parameters of a latency row.
type latencyCase struct {
	op        string
	roundTrip time.Duration // between servers
	to        drivers.Place
	rate      int // per second; 0: one request at a time
}

var (
	latencyOps    = []string{"put", "get", "watch"}
	latencyPlaces = []drivers.Place{drivers.Everywhere, drivers.AtLeader}
	// headlineLatency is also measured for sustainedFactor times --time.
	headlineLatency = latencyCase{roundTrip: 2 * time.Millisecond, to: drivers.Everywhere, rate: 1000}
)

const (
	latencyConnections = 6
	// loneRate determines the pauses in the rows that have one request at a time: their mean is 1/loneRate seconds.
	loneRate = 100
	// inFlightMax limits the unanswered requests. Further requests wait, and the wait counts toward their latency.
	inFlightMax = 4096
	latencyCall = 10 * time.Second
)

func (c latencyCase) name() string {
	return fmt.Sprintf("latency-%s/%gms/%s/%s", c.op, c.roundTrip.Seconds()*1000, c.placeName(), c.rateName())
}

func (c latencyCase) needs() drivers.Kind {
	if c.op == "watch" {
		return drivers.Watching
	}
	return drivers.Put
}

func (c latencyCase) placeName() string {
	if c.to == drivers.AtLeader {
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

// latencyRows returns a row for each combination of operation, round trip, place and rate. The rows are sorted by
// round trip, because rows with the same one share a cluster.
func latencyRows(roundTrips []time.Duration, rates []int) (rows []row) {
	add := func(name string, c latencyCase, factor int) {
		rows = append(rows, row{name: name, needs: c.needs(), relayed: true, roundTrip: c.roundTrip, long: factor > 1,
			run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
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
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.roundTrip, b.roundTrip) })
	return rows
}

// rateRows returns the rows that measure latency at fixed rates without a relay between the servers.
func rateRows(rates []int) (rows []row) {
	for _, op := range latencyOps {
		for _, rate := range rates {
			name, c := fmt.Sprintf("%s-rate/%d", op, rate), latencyCase{op: op, to: drivers.Everywhere, rate: rate}
			rows = append(rows, row{name: name, needs: c.needs(), run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
				return b.latency(ctx, s, c, name, b.time)
			}})
		}
	}
	return rows
}

// request sends request number n, and returns the time at which it was complete.
type request func(ctx context.Context, n int) (time.Time, error)

// span is a period of time.
type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

func (b *bench) latency(ctx context.Context, s drivers.System, c latencyCase, name string, d time.Duration) (r result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	session, err := s.Open(ctx, latencyConnections, c.to)
	if err != nil {
		return r, err
	}
	defer session.Close()
	do, err := b.requestOf(ctx, session, c.op)
	if err != nil {
		return r, err
	}
	if c.op == "watch" && s.Name() == drivers.Zoned {
		wait.Sleep(ctx, drivers.HandoverTime)
	}
	syncsPer := countSyncs(ctx, s.Servers())
	load, err := startOpenLoop(ctx, c.rate, b.round, do)
	if err != nil {
		return r, err
	}
	var window span
	var tracesSaved func() error
	r = b.window(ctx, s.Servers(), d, func() {
		tracesSaved = b.trace(ctx, s, name, d)
		window.from = time.Now()
	}, func() { window.to = time.Now() })
	timings := load.stop(window)
	all := stats.NewLatencies()
	for _, s := range timings {
		all.Record(s.length())
	}
	r.Ops, r.Latency, r.SyncsPerOp = all.TotalCount(), all.Summary(), syncsPer(len(load.timings))
	r.Errors, r.ErrorTexts = load.errs.Take()
	if c.roundTrip > 0 {
		err = b.relay.CheckBypass(s.Servers().Pids()...)
	}
	return r, errors.Join(err, tracesSaved(), ctx.Err())
}

func (b *bench) requestOf(ctx context.Context, session drivers.Session, op string) (request, error) {
	if op == "watch" {
		return b.putToWatcher(ctx, session)
	}
	k := drivers.Put
	if op == "get" {
		k = drivers.Get
	}
	return func(ctx context.Context, n int) (time.Time, error) {
		err := session.Do(ctx, k, n, b.key(rand.IntN(b.keys)), b.value)
		return time.Now(), err
	}, nil
}

// putToWatcher has each connection watch one key. A request puts one of them, and is complete
// when the watcher has the event.
func (b *bench) putToWatcher(ctx context.Context, session drivers.Session) (request, error) {
	var waiting sync.Map // by the id in the value
	for c := range latencyConnections {
		err := session.Watch(ctx, c, b.key(c), func(_ int64, value []byte) {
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
		if err := session.Do(ctx, drivers.Put, n, b.key(rand.IntN(latencyConnections)), value); err != nil {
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
	errs     stats.Tally

	mu      sync.Mutex
	timings []span // each from the due time of a request to its completion
}

// startOpenLoop starts requests at the given mean rate per second. With a rate of 0, each request starts a random
// pause after the previous one has ended.
func startOpenLoop(ctx context.Context, rate, round int, do request) (*openLoop, error) {
	timer, err := newPreciseTimer()
	if err != nil {
		return nil, err
	}
	l, slots := &openLoop{}, make(chan struct{}, inFlightMax)
	one := func(n int, due time.Time) {
		ctx, cancel := context.WithTimeout(ctx, latencyCall)
		defer cancel()
		done, err := do(ctx, n)
		if err != nil {
			l.errs.Add(err)
		}
		l.record(span{due, done})
		<-slots
	}
	arrivals := rand.New(rand.NewPCG(uint64(round+1), uint64(rate))) // the same for all systems in a round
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
		// If the system is overloaded, some requests are due but were never sent. They count with the time that they have
		// waited so far.
		for now := time.Now(); rate > 0 && due.Before(now); due = due.Add(pause(rate)) {
			l.record(span{due, now})
		}
	})
	return l, nil
}

func (l *openLoop) record(s span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timings = append(l.timings, s)
}

// stop waits for the requests in flight, and returns those that were due in a window.
func (l *openLoop) stop(window span) (timings []span) {
	l.stopping.Store(true)
	l.wg.Wait()
	for _, s := range l.timings {
		if !s.from.Before(window.from) && s.from.Before(window.to) {
			timings = append(timings, s)
		}
	}
	return timings
}
