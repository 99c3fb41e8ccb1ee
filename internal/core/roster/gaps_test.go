package roster_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestGapOfAnEarlierReleaseIsKept(t *testing.T) {
	first := &command.Roster{LostAfter: 3, LostBefore: 10}
	second := &command.Roster{Gaps: roster.AddGap(roster.Gaps(first), 12, 20)}
	third := &command.Roster{Gaps: roster.AddGap(roster.Gaps(second), 20, 20)}
	for revision, want := range map[int64]bool{3: false, 4: true, 9: true, 10: false, 12: false, 13: true, 19: true, 20: false} {
		if got := roster.GapAt(third, revision) != nil; got != want {
			t.Errorf("revision %d is in a gap: %t", revision, got)
		}
	}
}

func TestOldestGapsAreMerged(t *testing.T) {
	const restores = roster.GapsMax + 2
	r := &command.Roster{}
	for i := range int64(restores) {
		r.Gaps = roster.AddGap(r.GetGaps(), 10*i+1, 10*i+9)
	}
	must.Equal(t, len(r.GetGaps()), roster.GapsMax)
	for i := range int64(restores) {
		must.Equal(t, roster.GapAt(r, 10*i+2) != nil, true)
		must.Equal(t, roster.GapAt(r, 10*i+10) != nil, i < 2)
	}
}
