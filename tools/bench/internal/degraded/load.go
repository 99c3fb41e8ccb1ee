package degraded

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/probe"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// requestInterval is the mean time between two puts of a load, and between two gets.
	requestInterval = 150 * time.Millisecond
	// deadline ends a request, and the wait for its events. It is also the latency of whatever was not served.
	deadline = 10 * time.Second
)

// The operations.
const (
	put = iota
	get
	event // from the start of an acknowledged put until one watcher has it
	operations
)

// latencies has a sample for each request or expected event, by operation.
type latencies [operations][]time.Duration

// served returns the percentage of each operation that met the deadline.
func (l latencies) served() (percent [operations]float64) {
	for op, samples := range l {
		inTime := slices.DeleteFunc(slices.Clone(samples), func(d time.Duration) bool { return d >= deadline })
		percent[op] = 100 * float64(len(inTime)) / float64(max(1, len(samples)))
	}
	return percent
}

func (l latencies) medians() (medians [operations]time.Duration) {
	for op, samples := range l {
		medians[op] = deadline
		if len(samples) > 0 {
			medians[op] = slices.Sorted(slices.Values(samples))[len(samples)/2]
		}
	}
	return medians
}

// load is some clients that take turns to put and get one key, which all of them watch.
type load struct {
	key     string
	clients []probe.Client

	mu       sync.Mutex
	arrivals []chan time.Time // of the events of each put; its value is the index
}

// watch prepares the key, and starts a client's watch.
func (l *load) watch(ctx context.Context, c probe.Client) error {
	if err := c.Put(ctx, l.key, ""); err != nil {
		return err
	}
	seen := map[int]bool{} // a put that was applied twice must not count for another watcher
	return c.Watch(ctx, l.key, func(value string) {
		if i, err := strconv.Atoi(value); err == nil && !seen[i] {
			seen[i] = true
			l.mu.Lock()
			defer l.mu.Unlock()
			l.arrivals[i] <- time.Now()
		}
	})
}

// run starts requests for some time, whether or not earlier ones have ended, and then waits for all.
// Their times are random, so that they do not keep step with a timer or with each other.
func (l *load) run(ctx context.Context, duration time.Duration) (all latencies) {
	record := func(op int, took time.Duration, err error) {
		if err != nil {
			took = deadline
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		all[op] = append(all[op], took)
	}
	var requests sync.WaitGroup
	for i := range int(duration / requestInterval) {
		for _, request := range []func(context.Context, probe.Client, recorder){l.put, l.get} {
			requests.Go(func() {
				wait.Sleep(ctx, time.Duration(i)*requestInterval+rand.N(requestInterval))
				ctx, cancel := context.WithTimeout(ctx, deadline)
				defer cancel()
				request(ctx, l.clients[i%len(l.clients)], record)
			})
		}
	}
	requests.Wait()
	return all
}

type recorder func(op int, took time.Duration, err error)

func (l *load) get(ctx context.Context, c probe.Client, record recorder) {
	began := time.Now()
	err := c.Get(ctx, l.key)
	record(get, time.Since(began), err)
}

func (l *load) put(ctx context.Context, c probe.Client, record recorder) {
	arrivals := make(chan time.Time, len(l.clients))
	l.mu.Lock()
	value := strconv.Itoa(len(l.arrivals))
	l.arrivals = append(l.arrivals, arrivals)
	l.mu.Unlock()

	began := time.Now()
	err := c.Put(ctx, l.key, value)
	record(put, time.Since(began), err)
	if err != nil {
		return
	}
	for range l.clients {
		select {
		case at := <-arrivals:
			record(event, at.Sub(began), nil)
		case <-ctx.Done():
			record(event, deadline, ctx.Err())
		}
	}
}
