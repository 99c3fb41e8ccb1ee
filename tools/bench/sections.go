package main

import (
	"fmt"
	"image/color"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// sections are the generated parts of the summary. The rows with 8 connections are not shown there, but have goals.
var sections = []section{
	{name: "connections", timed: true, build: connectionsSection, rows: []usualRows{
		{rows: ownConnectionRows()},
		{rows: "connections-???/64/8 limit-connections/64/8", systems: []string{limitSystem, "stock", "etcd"}},
	}},
	{name: "memory", timed: true, build: memorySection, rows: []usualRows{{rows: "memory"}}},
	{name: "light", timed: true, build: lightSection, rows: []usualRows{{rows: "light"}}},
	{name: "tail", timed: true, build: tailSection, rows: []usualRows{{rows: "latency-*/2ms/all/300 latency-*/2ms/all/1000 latency-*/2ms/all/3000"}}},
	{name: "zones", timed: true, build: zonesSection, rows: []usualRows{{rows: "latency-watch/30ms/*/300"}}},
	{name: "failover", build: failoverSection, rows: []usualRows{{rows: "failover-graceful failover-kill failover-hang failover-isolate"}}},
	{name: "restart", build: restartSection, rows: []usualRows{{rows: "failover-rolling"}}},
}

// shownSystem is a system with its name and colour in the summary.
type shownSystem struct {
	system, name string
	color        color.Color
}

var (
	shownStock   = shownSystem{"stock", "Kvorum, nats.go", chart.Blue}
	shownGateway = shownSystem{"gateway-inside", "Kvorum, etcd's client", chart.LightBlue}
	shownEtcd    = shownSystem{"etcd", "etcd", chart.Orange}
)

func (s shownSystem) bar(f stats.Figure) chart.Bar {
	return chart.Bar{Name: s.name, Color: s.color, Value: f.Median, Label: rounded(f.Median)}
}

// shownClients are the numbers of clients in the section connections.
var shownClients = []int{1, 3, 12, 64, 1000}

// ownConnectionRows returns the patterns of the puts, the gets and the limit for each of shownClients.
func ownConnectionRows() string {
	var rows strings.Builder
	for _, n := range shownClients {
		fmt.Fprintf(&rows, "connections-???/%[1]v limit-connections/%[1]v ", sharing{n, n})
	}
	return rows.String()
}

// connectionsSection shows the throughput of clients that each have their own connection.
func connectionsSection(f *figures) (chart.Bars, [][]string) {
	ours := []shownSystem{shownStock, shownGateway}
	bare := shownSystem{limitSystem, "bare NATS (the limit)", chart.Gray}
	bars := chart.Bars{Title: "Throughput with one connection per client", Subtitle: "Operations per second; higher is better"}
	grid := [][]string{{"operations per second", ours[0].name, ours[1].name, "previous release, nats.go", shownEtcd.name, bare.name}}
	for _, op := range []string{"put", "get"} {
		for _, clients := range shownClients {
			c := sharing{clients, clients}
			row := fmt.Sprintf("connections-%s/%v", op, c)
			etcd := f.of(row, shownEtcd.system, result.perSecond)
			limit := f.of("limit-connections/"+c.String(), bare.system, result.perSecond)
			group := chart.Group{Title: fmt.Sprintf("%ss, %s clients", op, count(clients))}
			if clients == 1 {
				group.Title = op + "s, 1 client"
			}
			line := []string{group.Title}
			for _, s := range ours {
				group.Bars = append(group.Bars, s.bar(f.of(row, s.system, result.perSecond)))
			}
			for _, system := range []string{ours[0].system, ours[1].system, shownStock.system + baselineSuffix} {
				times, _ := ratio(f.report.Results[row][system], f.report.Results[row][shownEtcd.system], result.perSecond)
				line = append(line, fmt.Sprintf("%s (%.1f–%.1f×)", rounded(f.of(row, system, result.perSecond).Median), times.Low, times.High))
			}
			group.Bars = append(group.Bars, shownEtcd.bar(etcd), bare.bar(limit))
			bars.Groups = append(bars.Groups, group)
			grid = append(grid, append(line, rounded(etcd.Median), rounded(limit.Median)))
		}
	}
	return bars, grid
}

// tailSection shows p50 and p99 at 2 ms between nodes. The chart has the middle one of the three rates.
func tailSection(f *figures) (chart.Bars, [][]string) {
	const chartedRate = 1000
	ours := shownSystem{drivers.Zoned, "Kvorum", chart.Blue}
	bars := chart.Bars{Title: "Latency at " + count(chartedRate) + " requests per second", Subtitle: "Milliseconds, with 2 ms between nodes; lower is better"}
	grid := [][]string{{"operation", "per second", "Kvorum p50, ms", "etcd p50, ms", "Kvorum p99, ms", "etcd p99, ms"}}
	for _, op := range []struct{ row, name string }{{"put", "put"}, {"get", "get"}, {"watch", "put to watcher"}} {
		for _, rate := range []int{300, chartedRate, 3000} {
			row := fmt.Sprintf("latency-%s/2ms/all/%d", op.row, rate)
			ourMedian, etcdMedian := f.of(row, ours.system, result.p50), f.of(row, shownEtcd.system, result.p50)
			ourTail, etcdTail := f.of(row, ours.system, p99), f.of(row, shownEtcd.system, p99)
			grid = append(grid, []string{op.name, count(rate), rounded(ourMedian.Median), rounded(etcdMedian.Median), withRange(ourTail), withRange(etcdTail)})
			if rate == chartedRate {
				bars.Groups = append(bars.Groups,
					chart.Group{Title: op.name + ", p50", Bars: []chart.Bar{ours.bar(ourMedian), shownEtcd.bar(etcdMedian)}},
					chart.Group{Title: op.name + ", p99", Bars: []chart.Bar{ours.bar(ourTail), shownEtcd.bar(etcdTail)}})
			}
		}
	}
	return bars, grid
}

// zonesSection shows the median time from a put to its watcher at 30 ms between zones, for both layouts of fan-outs.
func zonesSection(f *figures) (chart.Bars, [][]string) {
	systems := []shownSystem{{drivers.Zoned, "Kvorum, a fan-out per zone", chart.Blue}, {"kvorum", "Kvorum, distant fan-outs", chart.LightBlue}, shownEtcd}
	bars := chart.Bars{Title: "Put to watcher, with 30 ms between zones", Subtitle: "Median in milliseconds; lower is better"}
	grid := [][]string{{"p50, ms", systems[0].name, systems[1].name, systems[2].name}}
	for _, place := range []struct{ row, name string }{{"leader", "clients in the leader's zone"}, {"all", "clients in all zones"}} {
		group, line := chart.Group{Title: place.name}, []string{place.name}
		for _, s := range systems {
			latency := f.of("latency-watch/30ms/"+place.row+"/300", s.system, result.p50)
			group.Bars = append(group.Bars, s.bar(latency))
			line = append(line, rounded(latency.Median))
		}
		bars.Groups = append(bars.Groups, group)
		grid = append(grid, line)
	}
	return bars, grid
}

// failoverSection shows how long a cluster accepts no writes, and what the writers see. The chart has the former,
// which does not depend on anybody's timeouts.
func failoverSection(f *figures) (chart.Bars, [][]string) {
	bars := chart.Bars{Title: "Time without writes after the loss of the leader", Subtitle: "Milliseconds; lower is better"}
	grid := [][]string{{"the leader is", "system", "no writes for, ms", "longest wait at a follower, ms", "failed calls", "longest wait at the leader, ms", "failed calls"}}
	for _, fault := range []struct{ row, name string }{{"graceful", "stopped"}, {"kill", "killed"}, {"hang", "hung"}, {"isolate", "isolated"}} {
		row, group := "failover-"+fault.row, chart.Group{Title: fault.name}
		for _, s := range []shownSystem{shownStock, {"kvorum", "Kvorum, Go client", chart.LightBlue}, shownEtcd} {
			outage := f.of(row, s.system, probeGap)
			failed := func(errors func(result) float64) string {
				return fmt.Sprintf("%.0f", f.of(row, s.system, errors).Median)
			}
			group.Bars = append(group.Bars, s.bar(outage))
			grid = append(grid, []string{fault.name, s.name, withRange(outage),
				withRange(f.of(row, s.system, followerWait)), failed(followerErrors), rounded(f.of(row, s.system, leaderWait).Median), failed(leaderErrors)})
		}
		bars.Groups = append(bars.Groups, group)
	}
	return bars, grid
}

// restartSection shows what the writers see of a rolling restart.
func restartSection(f *figures) (chart.Bars, [][]string) {
	const row = "failover-rolling"
	grid, group := [][]string{{"system", "longest wait of a client, ms", "failed calls"}}, chart.Group{Title: "rolling restart"}
	for _, s := range []shownSystem{shownStock, {"js-always", "JetStream KV, nats.go", chart.Gray}, shownEtcd} {
		longest, failed := f.of(row, s.system, clientGap), f.of(row, s.system, errorsOf)
		group.Bars = append(group.Bars, s.bar(longest))
		grid = append(grid, []string{s.name, withRange(longest), fmt.Sprintf("%.0f (%.0f–%.0f)", failed.Median, failed.Low, failed.High)})
	}
	return chart.Bars{Title: "Longest wait of a client in a rolling restart", Subtitle: "Milliseconds; lower is better", Groups: []chart.Group{group}}, grid
}

// count formats a round number of clients or requests.
func count(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return rounded(float64(n))
}
