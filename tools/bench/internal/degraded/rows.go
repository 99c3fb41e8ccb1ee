package degraded

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
)

// defaultRows are named KIND/VALUE for commands, and KIND-TARGET/VALUE for faults.
var defaultRows = strings.Fields(`
	put/1Mbit get/1Mbit list/1Mbit watch/1Mbit snapshot/1Mbit
	put/800ms get/800ms list/800ms watch/800ms snapshot/800ms
	link-all/0ms link-all/260ms link-all/700ms link-leader/60ms link-leader/260ms link-follower/600ms link-leader/10%
	disk-all/1100ms disk-all/1500ms disk-leader/100ms disk-leader/400ms disk-leader/8000ms disk-follower/400ms
	cpu-leader/90ms cpu-leader/450ms cpu-follower/450ms
	large-all/10Mbit large-all/6Mbit routes-leader/100% link-follower/100%
`)

// targets are the places of the affected nodes in cluster.nodes.
var targets = map[string][]int{"leader": {0}, "follower": {2}, "all": {0, 1, 2}}

// narrowRoundTrip is the round trip of a link whose row names its bandwidth.
const narrowRoundTrip = 10 * time.Millisecond

// row is a fault of a cluster under light load, or a command of a distant client.
type row struct {
	name     string
	fault    string        // link, large, routes, disk or cpu
	affected []int         // see targets
	transfer *transfer     // instead of a fault
	link     network.Link  // for links and commands
	delay    time.Duration // of a sync, or the pause of a process
}

// selectRows returns the default rows that match patterns. A pattern that matches none is the name of another row.
func selectRows(patterns []string) (rows []row, err error) {
	for _, p := range patterns {
		names := slices.DeleteFunc(slices.Clone(defaultRows), func(name string) bool { return !pattern.Matches(p, name) })
		if len(names) == 0 {
			names = []string{p}
		}
		for _, name := range names {
			r, ok := parseRow(name)
			if !ok {
				return nil, fmt.Errorf("--rows: %q is no row; --help lists them", name)
			}
			if !slices.ContainsFunc(rows, func(other row) bool { return other.name == name }) {
				rows = append(rows, r)
			}
		}
	}
	return rows, nil
}

func parseRow(name string) (r row, ok bool) {
	kind, value, _ := strings.Cut(name, "/")
	unit := strings.TrimLeft(value, "0123456789")
	number, err := strconv.ParseUint(strings.TrimSuffix(value, unit), 10, 16)
	r = row{name: name, transfer: transfers[kind]}
	switch {
	case err != nil:
		return r, false
	case unit == "ms":
		r.delay = time.Duration(number) * time.Millisecond
		r.link.RoundTrip = r.delay
	case unit == "Mbit" && number > 0:
		r.link = network.Link{RoundTrip: narrowRoundTrip, BytesPerSecond: int(number) * network.Mbit}
	case unit == "%" && number <= 100:
		r.link.LossPercent = int(number)
	default:
		return r, false
	}
	if r.transfer != nil {
		return r, true
	}
	fault, target, _ := strings.Cut(kind, "-")
	r.fault, r.affected = fault, targets[target]
	valid := map[string]bool{"link": true, "large": true, "routes": value == "100%", "disk": r.delay > 0, "cpu": r.delay > 0}
	return r, valid[fault] && r.affected != nil
}

// appliesTo is false for the gateway's commands, which are etcdctl's, and for routes, which etcd lacks.
func (r row) appliesTo(system string) bool {
	if r.transfer != nil {
		return system != gateway
	}
	return r.fault != "routes" || system != etcd
}

// healthy returns the places of the nodes that the fault spares, or of all if it spares none.
func (r row) healthy() []int {
	if len(r.affected) == nodeCount {
		return r.affected
	}
	return slices.DeleteFunc(slices.Clone(targets["all"]), func(i int) bool { return slices.Contains(r.affected, i) })
}
