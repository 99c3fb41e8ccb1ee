package kubernetes

import (
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const mebibyte = 1 << 20

// results has the runs of each system.
type results map[string][]*result

var headings = map[string]string{etcd: "etcd", inside: "Kvorum, gateways in the nodes", standalone: "Kvorum, standalone gateway"}

// rows are the figures of a run. A figure of 0 means that the system has no such process.
var rows = []struct {
	name string
	of   func(*result) float64
}{
	{"CPU time of the store, s", (*result).cpuSeconds},
	{"of that, the leader", ofLeader(cpu)},
	{"of that, the standalone gateway", ofGateway(cpu)},
	{"writes", func(r *result) float64 { return float64(r.writes) }},
	{"CPU time per write, ms", func(r *result) float64 { return 1000 * r.cpuSeconds() / float64(r.writes) }},
	{"peak anonymous memory of a node, MiB", ofLargestNode(anonymous)},
	{"peak resident memory of a node, MiB", ofLargestNode(resident)},
	{"peak anonymous memory of the gateway, MiB", ofGateway(anonymous)},
	{"peak resident memory of the gateway, MiB", ofGateway(resident)},
	{"a node's data directory, MiB", func(r *result) float64 { return float64(r.diskBytes) / mebibyte }},
	{"written to disk by all nodes, MiB", func(r *result) float64 { return float64(r.writtenBytes) / mebibyte }},
	{"API server's requests to the store, mean, ms", func(r *result) float64 { return r.requestMillis }},
	{"kubelets' calls to the API server, p50, ms", func(r *result) float64 { return r.kubelet.P50 }},
	{"kubelets' calls to the API server, p99, ms", func(r *result) float64 { return r.kubelet.P99 }},
	{"duration, s", func(r *result) float64 { return r.seconds }},
}

func cpu(u usage) float64       { return u.cpuSeconds }
func anonymous(u usage) float64 { return float64(u.anonymous) / mebibyte }
func resident(u usage) float64  { return float64(u.resident) / mebibyte }

func ofLeader(of func(usage) float64) func(*result) float64 {
	return func(r *result) float64 { return of(r.processes[r.leader]) }
}

func ofGateway(of func(usage) float64) func(*result) float64 {
	return func(r *result) float64 {
		if len(r.processes) == nodeCount {
			return 0
		}
		return of(r.processes[nodeCount])
	}
}

func ofLargestNode(of func(usage) float64) func(*result) float64 {
	return func(r *result) (most float64) {
		for _, u := range r.processes[:nodeCount] {
			most = max(most, of(u))
		}
		return most
	}
}

func (all results) figure(system string, of func(*result) float64) stats.Figure {
	var values []float64
	for _, r := range all[system] {
		values = append(values, of(r))
	}
	if values == nil {
		return stats.Figure{}
	}
	return stats.FigureOf(values)
}

// table has a column for each measured system, and after each of Kvorum's the ratio of its median to etcd's.
func (all results) table() string {
	var w strings.Builder
	line := func(first string, cells func(system string) (figure, ratio string)) {
		fmt.Fprintf(&w, "| %s |", first)
		for _, system := range allSystems {
			if all[system] == nil {
				continue
			}
			figure, ratio := cells(system)
			fmt.Fprintf(&w, " %s |", figure)
			if system != etcd && all[etcd] != nil {
				fmt.Fprintf(&w, " %s |", ratio)
			}
		}
		w.WriteString("\n")
	}
	line("", func(system string) (string, string) { return headings[system], "to etcd" })
	line("---", func(string) (string, string) { return "---:", "---:" })
	for _, row := range rows {
		line(row.name, func(system string) (figure, ratio string) {
			f, base := all.figure(system, row.of), all.figure(etcd, row.of)
			if f.High > 0 {
				figure = f.String()
			}
			if base.Median > 0 {
				ratio = fmt.Sprintf("%.2f", f.Median/base.Median)
			}
			return figure, ratio
		})
	}
	return w.String()
}
