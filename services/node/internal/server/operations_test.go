package server

import (
	"maps"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/services/node/wire"
)

func TestEveryOperationHasAHandler(t *testing.T) {
	var want []string
	for _, op := range append(wire.Operations(), wire.FeedLeader, wire.Defragment) {
		want = append(want, op.Name)
	}
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(operations())); !slices.Equal(got, want) {
		t.Errorf("handlers:   %q\noperations: %q", got, want)
	}
}

// Torture runs found answers of revision 1 from nodes that knew no leader yet, and had
// lost their disk or were new: serializable reads of nothing.
func TestAnswersReads(t *testing.T) {
	following, leading, alone := replica.Role{Leader: 2}, replica.Role{Leader: 1, Leading: true}, replica.Role{}
	for _, c := range []struct {
		role             replica.Role
		applied          uint64
		replaced, behind bool
		want             bool
	}{
		{following, 5, false, false, true},
		{following, 5, false, true, false},
		{leading, 5, false, true, true},
		{alone, 5, false, true, true},
		{alone, 5, true, true, false},
		{following, 5, true, false, false},
		{alone, 0, false, true, false},
	} {
		if got := answersReads(c.role, c.applied, c.replaced, c.behind); got != c.want {
			t.Errorf("%+v, applied %d, replaced %v, behind %v: %v", c.role, c.applied, c.replaced, c.behind, got)
		}
	}
}
