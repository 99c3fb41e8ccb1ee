// Package waittest bounds the waits of tests, and what they run in the background.
package waittest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Timeout ends waits that would never finish, and none because the machine is busy.
const Timeout = 3 * time.Minute

// Context ends after Timeout, or during the test's cleanup.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	t.Cleanup(cancel)
	return ctx
}

// Until polls ok, and fails the test if it is still false after Timeout.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	if !wait.Poll(Context(t), 5*time.Millisecond, ok) {
		t.Fatalf("waited %v for: %s", Timeout, what)
	}
}

// Run runs f until stop is called, at the latest in the test's cleanup. stop waits for f and
// reports its error.
func Run(t testing.TB, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}
