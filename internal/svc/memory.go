package svc

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// MemoryLimitBytes says how large a service may at least become where it is in no
// container with a limit: on a large machine it is an eighth of the memory. In a container
// it may take three quarters of the limit, and the rest is for what Go does not count: the
// program itself, its files, the sockets' buffers. The environment's GOMEMLIMIT is above
// both. Near the limit the collector runs all the time. Under most loads a service stays
// far below; writes of many large values take several hundred megabytes.
const MemoryLimitBytes = 400 << 20

// memoryLimit is the limit to set, 0 for none, with GOMEMLIMIT as it is in the
// environment, in a container with so many bytes, or 0, on a machine with so many.
// Without either limit, it is at least leastBytes.
func memoryLimit(environment string, containerBytes, machineBytes uint64, leastBytes int64) int64 {
	switch {
	case environment != "":
		return 0
	case containerBytes == 0:
		return max(leastBytes, int64(machineBytes/8))
	}
	return int64(containerBytes / 4 * 3)
}

// SetMemoryLimit sets the soft memory limit as [MemoryLimitBytes] describes, with leastBytes in place
// of that constant. A process that hosts several services calls it with their sum.
func SetMemoryLimit(leastBytes int64) {
	root := os.DirFS("/")
	limit := memoryLimit(os.Getenv("GOMEMLIMIT"), resources.ContainerMemoryBytes(root), resources.MachineMemoryBytes(root), leastBytes)
	if limit > 0 {
		debug.SetMemoryLimit(limit)
	}
}

// A service that allocates less than quietBytes in quietEvery is at rest. The period outlasts the
// pauses between bursts, because each burst would otherwise begin with page faults for its whole heap.
const (
	quietBytes = 32 << 20
	quietEvery = 30 * time.Second
	// startup covers the reloads of the NATS servers' settings while a node joins its cluster. They leave
	// about 10 MiB of garbage, which an idle service would keep for minutes.
	startup = 5 * time.Second
)

// boundMemory sets the limit, tunes the garbage collector unless the environment sets GOGC, and
// gives memory back to the system after the start and after each load.
func boundMemory(ctx context.Context) {
	SetMemoryLimit(MemoryLimitBytes)
	if os.Getenv("GOGC") == "" {
		go tuneGC(ctx)
	}
	go func() {
		if wait.Sleep(ctx, startup) {
			debug.FreeOSMemory()
		}
		allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		var l load
		for range wait.Every(ctx, quietEvery) {
			metrics.Read(allocated)
			if l.ended(allocated[0].Value.Uint64()) {
				debug.FreeOSMemory()
			}
		}
	}()
}

// load tells when a load has ended.
type load struct {
	allocated uint64 // bytes, since the process began
	busy      bool   // in the last quietEvery
}

// ended is called every quietEvery, and is true once after each load.
func (l *load) ended(allocated uint64) bool {
	wasBusy := l.busy
	l.allocated, l.busy = allocated, allocated-l.allocated >= quietBytes
	return wasBusy && !l.busy
}
