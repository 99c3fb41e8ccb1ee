package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/sim"
)

// journey is a run in which the members change by a plan, under all faults. It gives who
// voted, one after the other.
func journey(t *testing.T, seed uint64, nodes, plan int64, tell func(line string)) (voters [][]int, r sim.Report) {
	o := sim.Draw(seed, 30_000)
	o.Nodes, o.Members, o.HarmMillis = nodes, plan, 1000
	o.KV, o.Watchers, o.Leases, o.Locks = 1, 1, 1, 1
	for _, fault := range sim.FaultNames() {
		must.OK(t, o.Set(fault+"=1"))
	}
	r, err := sim.Trace(o, func(line string) {
		tell(line)
		if _, list, ok := strings.Cut(line, "the voters are ["); ok {
			var now []int
			for id := range strings.FieldsSeq(strings.TrimSuffix(list, "]")) {
				var n int
				_, _ = fmt.Sscan(id, &n)
				now = append(now, n)
			}
			if len(voters) == 0 || !slices.Equal(voters[len(voters)-1], now) {
				voters = append(voters, now)
			}
		}
	})
	if err != nil {
		t.Errorf("%v\n%s", err, strings.Join(o.Flags(), " "))
	}
	return voters, r
}

// TestJourneys: a cluster grows from one node to five and shrinks again, exchanges all of
// its members, and does without whoever leads, while everything fails that may, disks too.
func TestJourneys(t *testing.T) {
	var all sim.Report
	for seed := uint64(0); seed < 3 || seed < 20 && all.Ended == 0; seed++ { // few runs have such a node
		quiet := func(string) {}
		grown, r := journey(t, seed, 1, sim.MembersGrow, quiet)
		all.Add(r)
		var sizes []int
		for _, v := range grown {
			sizes = append(sizes, len(v))
		}
		// A change that timed out may still be applied. The operator then corrects the number of voters.
		if !slices.Equal(slices.Compact(slices.Sorted(slices.Values(sizes))), []int{1, 2, 3, 4, 5}) || sizes[0] != 1 || sizes[len(sizes)-1] != 1 {
			t.Errorf("seed %d: the voters were %v", seed, grown)
		}

		exchanged, r := journey(t, seed, 3, sim.MembersReplaced, quiet)
		all.Add(r)
		if last := exchanged[len(exchanged)-1]; len(last) != 3 || slices.Min(last) <= 3 {
			t.Errorf("seed %d: the voters were %v", seed, exchanged)
		}

		led := 0
		beheaded, r := journey(t, seed, 3, sim.MembersLed, func(line string) {
			var gone, leader int
			_, plan, _ := strings.Cut(line, "ms  ")
			if _, err := fmt.Sscanf(plan, "node %d is to go, while node %d leads", &gone, &leader); err == nil && gone == leader {
				led++
			}
		})
		all.Add(r)
		if led < 3 || len(beheaded) < 7 {
			t.Errorf("seed %d: %d leaders were to go, the voters were %v", seed, led, beheaded)
		}
		if testing.Short() {
			return
		}
	}
	for i, n := range all.Faults {
		if n == 0 {
			t.Errorf("no %s", sim.FaultNames()[i])
		}
	}
	if all.Rejoined == 0 || all.Ended == 0 {
		t.Errorf("%d nodes began anew, %d were told that they were removed", all.Rejoined, all.Ended)
	}
}
