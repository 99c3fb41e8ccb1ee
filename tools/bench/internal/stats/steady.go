package stats

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Steadily calls do in a new goroutine at every interval, for as long as the function during runs. It returns when
// all calls have ended, with their latencies from the times at which they were due.
func Steadily(interval time.Duration, do func(n int), during func()) Latencies {
	ctx, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		during()
	}()
	all := NewLatencies()
	var mu sync.Mutex // guards all
	var requests sync.WaitGroup
	for n, due := 0, time.Now().Add(interval); wait.Sleep(ctx, time.Until(due)); n, due = n+1, due.Add(interval) {
		requests.Go(func() {
			do(n)
			mu.Lock()
			defer mu.Unlock()
			all.Record(time.Since(due))
		})
	}
	requests.Wait()
	return all
}
