package roster

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// GapsMax bounds the gaps of a roster, because the first page of a backup must fit into a small reply.
const GapsMax = 32

// Gaps returns the revisions that restores have skipped, oldest first. The caller must not change them.
func Gaps(r *command.Roster) []*kvpb.RevisionGap {
	if r.GetLostBefore() > r.GetLostAfter()+1 {
		return []*kvpb.RevisionGap{{After: r.GetLostAfter(), Before: r.GetLostBefore()}}
	}
	return r.GetGaps()
}

// GapAt returns the gap that contains a revision, or nil.
func GapAt(r *command.Roster, revision int64) *kvpb.RevisionGap {
	for _, gap := range Gaps(r) {
		if gap.GetAfter() < revision && revision < gap.GetBefore() {
			return gap
		}
	}
	return nil
}

// AddGap returns the gaps of a store that is restored from a backup with the gaps earlier and the revision after, and that
// continues at the revision before. Above GapsMax, the oldest gaps are merged, so the revisions between them become unreadable too.
func AddGap(earlier []*kvpb.RevisionGap, after, before int64) []*kvpb.RevisionGap {
	gaps := slices.Clone(earlier)
	if before > after+1 {
		gaps = append(gaps, &kvpb.RevisionGap{After: after, Before: before})
	}
	if extra := len(gaps) - GapsMax; extra > 0 {
		gaps[extra] = &kvpb.RevisionGap{After: gaps[0].GetAfter(), Before: gaps[extra].GetBefore()}
		return gaps[extra:]
	}
	return gaps
}
