package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// memoryCallers is the number of callers of the row memory. Each has its own connection.
const memoryCallers = 64

// memoryRow measures a new cluster while it is idle, and then under puts and under gets, as its parts.
func memoryRow() row {
	return row{name: "memory", needs: drivers.Get, fresh: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		idle := b.window(ctx, s.Servers(), b.quiet, func() {}, func() {})
		if err := b.fill(ctx, s, b.keys); err != nil {
			return result{}, err
		}
		puts, err := b.loopOver(ctx, s, drivers.Put, memoryCallers, memoryCallers)
		if err != nil {
			return result{}, err
		}
		gets, err := b.loopOver(ctx, s, drivers.Get, memoryCallers, memoryCallers)
		idle.parts = []part{{"put", puts}, {"get", gets}}
		return idle, err
	}}
}

const mebi = 1 << 20

func residentMiB(r result) float64  { return float64(r.NodeResident) / mebi }
func anonymousMiB(r result) float64 { return float64(r.NodeAnonymous) / mebi }
func peakMiB(r result) float64      { return float64(r.NodePeak) / mebi }

// memorySection shows the memory of the largest node and the CPU time of all servers, with the throughput that they give.
func memorySection(f *figures) (chart.Bars, [][]string) {
	systems := []shownSystem{shownStock, shownGateway, shownEtcd}
	bars := chart.Bars{Title: "Memory of a node", Subtitle: "Resident MiB; lower is better"}
	grid := [][]string{{"", systems[0].name, systems[1].name, systems[2].name}}
	for _, l := range []struct {
		name, row string
		of        func(result) float64
		charted   bool
	}{
		{"idle: resident MiB", "memory", residentMiB, true},
		{"idle: anonymous MiB", "memory", anonymousMiB, false},
		{"under load: peak resident MiB", "memory/get", peakMiB, true},
		{"after the load: anonymous MiB", "memory/get", anonymousMiB, false},
		{"puts per second", "memory/put", result.perSecond, false},
		{"puts: p99, ms", "memory/put", p99, false},
		{"puts: CPU seconds per 10,000", "memory/put", result.cpuPer10k, false},
		{"gets per second", "memory/get", result.perSecond, false},
		{"gets: p99, ms", "memory/get", p99, false},
		{"gets: CPU seconds per 10,000", "memory/get", result.cpuPer10k, false},
	} {
		group, line := chart.Group{Title: l.name}, []string{l.name}
		etcd := f.of(l.row, shownEtcd.system, l.of)
		for _, s := range systems[:2] {
			ours := f.of(l.row, s.system, l.of)
			group.Bars = append(group.Bars, s.bar(ours))
			line = append(line, fmt.Sprintf("%s (%.1f×)", rounded(ours.Median), over(ours.Median, etcd.Median)))
		}
		group.Bars = append(group.Bars, shownEtcd.bar(etcd))
		grid = append(grid, append(line, rounded(etcd.Median)))
		if l.charted {
			bars.Groups = append(bars.Groups, group)
		}
	}
	return bars, grid
}
