// Package gctune adapts Go's garbage collector to the node's load, unless the environment
// sets GOGC. Package svc sets the memory limit, and returns memory to the system after a load.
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
)

func overridden() bool { return os.Getenv("GOGC") != "" }

// Init applies the setting for an idle node.
func Init() {
	if !overridden() {
		debug.SetGCPercent(gcPercent)
	}
}

// Run tunes until ctx ends.
func Run(ctx context.Context) {
	if overridden() {
		return
	}
	var gc collector
	gc.allocated, _ = heapBytes()
	for range wait.Every(ctx, wait.Tick) {
		gc.look(heapBytes())
	}
}
