package neighbours

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

func TestNeighbourGoals(t *testing.T) {
	memory := []int64{1, memoryGoal}
	for name, c := range map[string]struct {
		ours   impact
		etcd   *impact
		missed []string
	}{
		"at the limits":       {impact{idle: 2, p99: 10, memory: memory}, nil, nil},
		"slow":                {impact{idle: 2, p99: 11, memory: memory}, nil, []string{"p99"}},
		"slow, but etcd more": {impact{idle: 2, p99: 11, memory: memory}, &impact{p99: 12}, nil},
		"slower than etcd":    {impact{idle: 2, p99: 11, memory: memory}, &impact{p99: 10}, []string{"p99"}},
		"a loss and memory":   {impact{lost: []string{"lease"}, memory: []int64{1, memoryGoal + 1}}, nil, []string{"losses", "memory"}},
	} {
		if got := c.ours.missed(c.etcd); !slices.Equal(got, c.missed) {
			t.Errorf("%s: missed %v, want %v", name, got, c.missed)
		}
	}
}

func TestNeighbourTable(t *testing.T) {
	all := impacts{
		{"flood", "etcd"}:            {idle: 1, p99: 90, lost: []string{"lease", "lock"}, memory: []int64{3 << 20}, noisy: "5 done\tdetails"},
		{"flood-keyvalue", "kvorum"}: {idle: 1, p99: 50, memory: []int64{1 << 20, 2 << 20}, noisy: "7 done"},
	}
	for _, want := range []string{"| etcd | 5 done | lease, lock | 1.00 | 90.0 | 3 | |\n", "| Kvorum | 7 done | nothing | 1.00 | 50.0 | 1, 2 | none |\n"} {
		if table := all.table(); strings.Count(table, want) != 1 {
			t.Errorf("want one %q in\n%s", want, table)
		}
	}
}

func TestNeighbourEvents(t *testing.T) {
	for name, c := range map[string]struct {
		events           int
		keyValueRevision int64
		whole            bool
	}{"once": {1, 5, true}, "lost": {0, 5, false}, "twice": {2, 5, false}, "a stalled KeyValue watch": {1, 4, false}} {
		q := &neighbour{keyValue: &drivers.JetSession{}, acknowledged: []string{"a"}, events: map[string]int{"a": c.events}, revision: 5, keyValueRevision: c.keyValueRevision}
		if err := q.checkEvents(); (err == nil) != c.whole {
			t.Errorf("%s: %v", name, err)
		}
	}
}
