package growth

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/ops"
	"github.com/kvorum/kvorum/services/console"
	"github.com/kvorum/kvorum/services/natskv"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// withoutRow lists the commands and requests that have no row, by the reason.
var withoutRow = map[string][]string{
	"it does not use a store": {
		"kvorum nats-config", "kvorum completion bash", "kvorum completion zsh", "kvorum completion fish",
		"kvorum user key", "kvorum cert init", "kvorum cert node", "kvorum cert gateway",
		"kvorum cert user", "kvorum cert ensure", "kvorum cert renew", "kvorum cert revoke", "kvorum cert show",
	},
	"it starts servers, which the benchmark memory measures":                              {"kvorum dev"},
	"it waits for other servers; TestRolloutToAThousandServers runs it with many reports": {"kvorum rollout"},
	"it needs several nodes; the benchmarks large and failover measure joins and changes of the leader": {
		"kvorum move-leader", "kvorum member remove", "kvorum member promote", "kvorum member update",
		"native move-leader", "native member-add", "native member-remove", "native member-promote", "native member-update",
		"etcd Maintenance.MoveLeader", "etcd Cluster.MemberAdd", "etcd Cluster.MemberRemove", "etcd Cluster.MemberPromote", "etcd Cluster.MemberUpdate",
	},
	"only a gateway sends it, to report its connections": {"native gateway"},
	"the gateway refuses it":                             {"etcd Maintenance.Downgrade"},
}

// everything returns how the jobs of all commands, requests and pages begin. They come from the product's own tables.
func everything() (all []string) {
	add := func(kind string, names ...string) {
		for _, name := range names {
			all = append(all, kind+" "+name)
		}
	}
	commands, _ := cli.Manual()
	for _, c := range commands {
		add("kvorum", c.Names...)
	}
	for _, op := range ops.All {
		add("native", op.Name)
	}
	add("etcd", slices.Sorted(maps.Keys(etcdMethods))...)
	add("nats", natskv.Subjects()...)
	pages, actions := console.Paths()
	add("GET", slices.DeleteFunc(pages, func(path string) bool { return slices.Contains(actions, path) })...) // a POST loads its form
	add("POST", actions...)
	return all
}

func TestEverythingHasARow(t *testing.T) {
	all, exempt := everything(), slices.Concat(slices.Collect(maps.Values(withoutRow))...)
	for _, name := range all {
		measured := slices.ContainsFunc(allRows(), func(r row) bool {
			rest, ok := strings.CutPrefix(r.job, name)
			return ok && (rest == "" || strings.HasSuffix(name, ".") || rest[0] == ' ' || rest[0] == '?')
		})
		if measured == slices.Contains(exempt, name) {
			t.Errorf("%q must have either a row or a reason in withoutRow", name)
		}
	}
	for _, name := range exempt {
		if !slices.Contains(all, name) {
			t.Errorf("withoutRow has %q, which does not exist", name)
		}
	}
}

func TestRowsHaveDifferentNames(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range allRows() {
		if seen[r.name()] {
			t.Errorf("two rows are called %s", r.name())
		}
		seen[r.name()] = true
	}
}

func TestMissedGoalsAreBold(t *testing.T) {
	for _, c := range []struct {
		linear         bool
		large, peer    float64
		growth, vsPeer string
	}{
		{true, 15, 15, "15.0", "1.0"},
		{true, 16, 8, "**16.0**", "**2.0**"},
		{false, 3, 0, "3.0", ""},
		{false, 4, 8, "**4.0**", "0.5"},
	} {
		cells := result{linear: c.linear, ours: [2]cost{{cpuSeconds: 1}, {cpuSeconds: c.large}}, peer: cost{cpuSeconds: c.peer}}.cells()
		must.Equal(t, cells[2], c.growth)
		must.Equal(t, cells[5], c.vsPeer)
	}
}
