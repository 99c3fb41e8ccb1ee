// Package testkit has what the tests of the buses and of the embedded server share.
package testkit

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// First is the next value of c.
func First[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(Patience):
		t.Fatal("waited in vain")
		panic("unreachable")
	}
}

// Patience is how long a test waits for what must happen. Nothing is asserted
// about how long it took.
const Patience = time.Minute

// Eventually reports whether cond comes to hold.
func Eventually(cond func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	return wait.Until(ctx, cond)
}

// MustEventually fails the test, with all stacks, unless cond comes to hold.
func MustEventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	if !Eventually(cond) {
		stacks := make([]byte, 1<<16)
		t.Fatalf("waited in vain: %s\n%s", what, stacks[:runtime.Stack(stacks, true)])
	}
}
