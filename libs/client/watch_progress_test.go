package client

import (
	"context"
	"slices"
	"testing"
)

// A program may open and close watches for days while no fan-out runs.
func TestUnsteadyDropsEndedWatches(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var u progressWaiters
	running := &Watcher{ctx: t.Context()}
	u.add(running)
	for range 1000 {
		u.add(&Watcher{ctx: ended})
	}
	if left := u.take(); len(left) > 8 || !slices.Contains(left, running) {
		t.Errorf("%d watches are listed; the running one: %v", len(left), slices.Contains(left, running))
	}
}
