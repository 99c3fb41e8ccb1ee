package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// lightLoads are the parts of the row light, in their order.
var lightLoads = []struct {
	part, title, op string
	rate            int
}{
	{"get-50", "50 gets per second", "get", 50},
	{"get-500", "500 gets per second", "get", 500},
	{"watch-50", "50 watched puts per second", "watch", 50},
	{"watch-500", "500 watched puts per second", "watch", 500},
}

// lightRow measures a new cluster while it is idle, and then with random arrivals at all nodes.
func lightRow() row {
	return row{name: "light", needs: drivers.Watching, fresh: true, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		wait.Sleep(ctx, b.quiet) // a new cluster still raises its version
		idle := b.window(ctx, s.Servers(), b.time, func() {}, func() {})
		if err := b.fill(ctx, s, b.keys); err != nil {
			return result{}, err
		}
		for _, l := range lightLoads {
			r, err := b.latency(ctx, s, latencyCase{op: l.op, to: drivers.Everywhere, rate: l.rate}, "light/"+l.part, b.time)
			if err != nil {
				return result{}, err
			}
			idle.parts = append(idle.parts, part{l.part, r})
		}
		return idle, nil
	}}
}

// lightSection shows the CPU time of all servers, and the median latency.
func lightSection(f *figures) (chart.Bars, [][]string) {
	bars := chart.Bars{Title: "CPU time at light loads", Subtitle: "Percent of one core, for the whole cluster; lower is better"}
	grid := [][]string{{"load", "Kvorum, % of a core", "etcd, % of a core", "Kvorum p50, ms", "etcd p50, ms"}}
	add := func(title, row string, latencies ...string) {
		ours, etcd := f.of(row, shownGateway.system, result.cpuPercent), f.of(row, shownEtcd.system, result.cpuPercent)
		bars.Groups = append(bars.Groups, chart.Group{Title: title, Bars: []chart.Bar{shownGateway.bar(ours), shownEtcd.bar(etcd)}})
		ratio := fmt.Sprintf("%s (%.2f×)", rounded(ours.Median), over(ours.Median, etcd.Median))
		grid = append(grid, append([]string{title, ratio, rounded(etcd.Median)}, latencies...))
	}
	add("idle", "light", "", "")
	for _, l := range lightLoads {
		row := "light/" + l.part
		add(l.title, row, rounded(f.of(row, shownGateway.system, result.p50).Median), rounded(f.of(row, shownEtcd.system, result.p50).Median))
	}
	return bars, grid
}
