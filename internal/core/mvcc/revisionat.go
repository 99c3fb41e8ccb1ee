package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
)

// RevisionAt returns the revision that was current at a time: the newest one whose time is
// not after it. now is the caller's clock; both are Unix times in nanoseconds.
//
// It fails with future_revision for a time after both now and p.Time. It fails with
// compacted if that revision has been compacted, or if the time is before revisions had times.
func (p *Published) RevisionAt(time, now int64) (int64, error) {
	now = max(now, p.Time)
	if time > now {
		e := api.Errorf(api.KindFutureRevision, "%s is in the future: the store's time is %s", api.AppendTime(nil, time), api.AppendTime(nil, now))
		e.Revision = p.Revision
		return 0, e
	}
	p, view, err := p.open()
	if err != nil {
		return 0, err
	}
	defer view.Close()
	// Binary search. Invariant: the time of revision low is at most the requested time, and all revisions above high are after
	// the requested time.
	low, high := max(p.Compacted, 1), p.Revision
	lowTime, err := stored.RevisionTime(view, low)
	if err != nil {
		return 0, err
	}
	if lowTime > time {
		return 0, p.errBeforeHistory(time, lowTime)
	}
	for low < high {
		middle := high - (high-low)/2
		at, err := stored.RevisionTime(view, middle)
		switch {
		case err != nil:
			return 0, err
		case at <= time:
			low, lowTime = middle, at
		default:
			high = middle - 1
		}
	}
	// Revisions from before cluster version 3 have no time. The last of them is known to have been current only from TimedSince
	// on.
	if lowTime == 0 && (p.TimedSince == 0 || time < p.TimedSince) {
		return 0, p.errBeforeHistory(time, p.TimedSince)
	}
	return low, nil
}

func (p *Published) errBeforeHistory(time, first int64) *api.Error {
	e := api.Errorf(api.KindCompacted, "%s is before the history, whose timestamps begin at %s", api.AppendTime(nil, time), api.AppendTime(nil, first))
	if first == 0 {
		e = api.Errorf(api.KindCompacted, "the history has no timestamps yet: they are recorded once all nodes are upgraded")
	}
	e.Compacted = p.Compacted
	return e
}
