// Package gctune adapts Go's garbage collector to the node's load, unless the environment
// sets GOGC, and returns memory to the system when the node is idle.
package gctune

import (
	"context"
	"os"
	"runtime/debug"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

const (
	// gcPercent has the garbage collector run three times as often as it would. It costs
	// little: most of what a node keeps are large pieces without pointers.
	gcPercent = 30
	// gcPercentBusy is the most under load: see collector.
	gcPercentBusy = 200
	// A node that was asked for nothing for quietLooks gives memory back, if it is
	// surplusBytes or more, and again after as many: the store may still be at work.
	quietLooks   = 4
	surplusBytes = 16 << 20
)

func overridden() bool { return os.Getenv("GOGC") != "" }

// Init applies the setting for an idle node.
func Init() {
	if !overridden() {
		debug.SetGCPercent(gcPercent)
	}
}

// Run tunes until ctx ends. activity must return a number that grows while the node works.
func Run(ctx context.Context, activity func() uint64) {
	var h heap
	var gc collector
	gc.allocated, _ = heapBytes()
	for range wait.Every(ctx, wait.Tick) {
		h.look(activity())
		if !overridden() {
			gc.look(heapBytes())
		}
	}
}
