package growth

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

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

func TestOnlyTheWorstRowsAreKept(t *testing.T) {
	for _, c := range []struct {
		linear      bool
		large, peer float64
		kept        int
	}{
		{true, 15, 0, 0},
		{true, 16, 0, 1},
		{false, 3, 1, 0},
		{false, 4, 4, 1},
		{false, 2, 0.5, 1},
	} {
		r := result{linear: c.linear, ours: [2]cost{{cpuSeconds: 1}, {cpuSeconds: c.large}}, peer: cost{cpuSeconds: c.peer}}
		must.Equal(t, len(worst([]result{r})), c.kept)
	}
}
