package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

var (
	latencyTitles = map[string]string{"put": "Latency of puts", "get": "Latency of linearizable gets", "watch": "Latency from put to watcher"}
	latencyPanels = []panel{{head: "p50 ms", of: result.p50}, {head: "p99 ms", of: p99}}
	// drawnLatencies lists the systems in the latency charts.
	drawnLatencies = slices.Concat(drawn, []drawnSystem{{drivers.Zoned, "Kvorum, a fan-out per zone"}})
)

// latencyRow is the name of a measured latency row, split into its parameters.
type latencyRow struct {
	name, roundTrip, place, load string
	millis                       float64
	rate                         int // 0 unless the row is a point of a chart
}

// measuredLatencies returns the measured rows of an operation, sorted by round trip, place and rate.
func measuredLatencies(r *report, op string) (rows []latencyRow) {
	for _, name := range r.withRow("latency-" + op + "/") {
		if parts := strings.SplitN(name, "/", 4); len(r.Results[name]) > 0 {
			x := latencyRow{name: name, roundTrip: strings.Replace(parts[1], "ms", " ms", 1), place: parts[2], load: parts[3]}
			x.millis, _ = strconv.ParseFloat(strings.TrimSuffix(parts[1], "ms"), 64)
			x.rate, _ = strconv.Atoi(x.load)
			rows = append(rows, x)
		}
	}
	slices.SortStableFunc(rows, func(a, b latencyRow) int {
		return cmp.Or(cmp.Compare(a.millis, b.millis), cmp.Compare(a.place, b.place), cmp.Compare(a.rate, b.rate))
	})
	return rows
}

func latencyTables() (all []table) {
	for _, op := range latencyOps {
		all = append(all, table{latencyTitles[op], func(r *report) [][]string { return latencyGrid(r, op) }, latencyFile(op)})
	}
	return all
}

func latencyFile(op string) string { return "latency-" + op + ".svg" }

// latencyGrid has a line for each row, and columns for each system.
func latencyGrid(r *report, op string) [][]string {
	rows := measuredLatencies(r, op)
	if rows == nil {
		return nil
	}
	systems := slices.DeleteFunc(withBaselines(drivers.Names), func(s string) bool {
		return !slices.ContainsFunc(rows, func(x latencyRow) bool { return r.Results[x.name][s] != nil })
	})
	panels := append(slices.Clone(latencyPanels), panel{head: "CPU % of a core", of: result.cpuPercent})
	lines := [][]string{{"round trip", "clients at", "per second"}}
	for _, p := range panels {
		for _, s := range systems {
			lines[0] = append(lines[0], p.head+", "+s)
		}
	}
	for _, x := range rows {
		line := []string{x.roundTrip, x.place, x.load}
		for _, p := range panels {
			for _, s := range systems {
				line = append(line, latencyCell(r.Results[x.name][s], p))
			}
		}
		lines = append(lines, line)
	}
	return lines
}

func latencyCell(list []result, p panel) string {
	switch {
	case list == nil:
		return ""
	case figureIn(list, errorsOf).High > 0:
		return figureIn(list, p.of).String() + " (errors)"
	}
	return figureIn(list, p.of).String()
}

// latencyCharts are p50 and p99 against the rate, for each round trip and place.
func latencyCharts(r *report, op string) (charts []chart.Chart) {
	rows := slices.DeleteFunc(measuredLatencies(r, op), func(x latencyRow) bool { return x.rate == 0 })
	for len(rows) > 0 {
		first, n := rows[0], 1
		for n < len(rows) && rows[n].roundTrip == first.roundTrip && rows[n].place == first.place {
			n++
		}
		where := map[string]string{"all": "all nodes", "leader": "the leader"}[first.place]
		for _, p := range latencyPanels {
			c := chart.Chart{Title: fmt.Sprintf("%s: %s apart, at %s", p.head, first.roundTrip, where), XLabel: "requests per second", FormatX: chart.Thousands, LogY: true}
			for _, s := range drawnLatencies {
				l := chart.Line{Name: s.name}
				for _, x := range rows[:n] {
					if list := r.Results[x.name][s.system]; list != nil && figureIn(list, p.of).Low > 0 {
						l.Points = append(l.Points, chart.Point{X: float64(x.rate), Y: figureIn(list, p.of)})
					}
				}
				c.Lines = append(c.Lines, l)
			}
			charts = append(charts, c)
		}
		rows = rows[n:]
	}
	return charts
}

func (r *report) saveLatencyCharts(dir string) error {
	for _, op := range latencyOps {
		if charts := latencyCharts(r, op); charts != nil {
			if err := chart.Save(filepath.Join(dir, latencyFile(op)), latencyTitles[op], charts); err != nil {
				return err
			}
		}
	}
	return nil
}

// latencyGoals returns the goals of each operation, for the recommended layout with a fan-out per zone. Each is
// compared with the operation's worst row.
func latencyGoals() (all []goal) {
	for _, op := range latencyOps {
		name := "random arrivals, " + op + ": "
		medianBound := 1.0
		if op == "watch" {
			medianBound = 1.1 // an event passes through the fan-out
		}
		all = append(all,
			goal{name + "worst p50", "x etcd", false, medianBound, worstAgainstEtcd(drivers.Zoned, op, result.p50)},
			goal{name + "worst p99", "x etcd", false, 1, worstAgainstEtcd(drivers.Zoned, op, p99)},
			goal{name + "worst p50 up to 1,000/s", "x a lone request", false, 1.2, worstLatency(drivers.Zoned, op, func(r *report, x latencyRow) (stats.Figure, bool) {
				f, ok := ratio(r.Results[x.name][drivers.Zoned], r.Results[strings.TrimSuffix(x.name, x.load)+"lone"][drivers.Zoned], result.p50)
				return f, ok && x.rate <= 1000
			})})
	}
	return all
}

// worstAgainstEtcd finds a system's highest ratio to etcd among the rows of an operation.
func worstAgainstEtcd(system, op string, of func(result) float64) gauge {
	return worstLatency(system, op, func(r *report, x latencyRow) (stats.Figure, bool) {
		return ratio(r.Results[x.name][system], r.Results[x.name]["etcd"], of)
	})
}

// worstLatency finds the highest median of a figure among the rows of an operation, except those of lone requests.
func worstLatency(system, op string, of func(r *report, x latencyRow) (stats.Figure, bool)) gauge {
	return gauge{system: system, figure: func(r *report) (most float64, found bool) {
		for _, x := range measuredLatencies(r, op) {
			f, ok := of(r, x)
			if ok && x.load != "lone" {
				most, found = max(most, f.Median), true
			}
		}
		return most, found
	}}
}
