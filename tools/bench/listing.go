package main

import (
	"bytes"
	"context"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// listingValueBytes is about the size of a pod in Kubernetes' store.
const listingValueBytes = 4000

// listingRow fills a new cluster with large values, and measures one client that lists all keys in a loop.
func listingRow(name string, kind drivers.Kind) row {
	return row{name: name, needs: kind, fresh: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		large := *b
		large.value = bytes.Repeat([]byte("x"), listingValueBytes)
		if err := large.fill(ctx, s, drivers.ListedKeys); err != nil {
			return result{}, err
		}
		wait.Sleep(ctx, b.quiet)
		return b.loop(ctx, s, kind, 1)
	}}
}

// cpuMillisPerOp returns the CPU time of all servers for one operation.
func cpuMillisPerOp(r result) float64 { return over(r.CPUSeconds, float64(r.Ops)) * 1000 }

func listingColumns() []column {
	return []column{
		spread("CPU ms", cpuMillisPerOp), times("CPU : etcd", cpuMillisPerOp),
		spread("p50 ms", result.p50), times("p50 : etcd", result.p50),
		spread("MiB anonymous, node", anonymousMiB), spread("MiB at the peak, node", peakMiB),
	}
}
