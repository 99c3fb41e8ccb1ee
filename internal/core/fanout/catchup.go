package fanout

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// CatchUp answers a kv.sync request that has ranges and asks for their events. For each range that the answer does not list as
// changed, the answer has all events after the range's position, up to the published position.
//
// A range is listed as changed if its index is in denied, which must be sorted. It is also listed if its events are no longer in
// memory, may have hidden values, do not fit into the given number of bytes, or take more than catchUpSteps to find.
//
// The recent events in memory are scanned once for all ranges, and not at all if no range has changed.
func (s *Snapshot) CatchUp(ranges []*kvpb.SyncRange, denied []int64, bytes int) *kvpb.SyncResponse {
	answer := s.Confirm(nil)
	answer.Changed = slices.Clone(denied)
	var behind []lagging
	for i, r := range ranges {
		l := lagging{index: int64(i), Range: Range{r.Key, r.RangeEnd}, since: position.Clamped(r.Since)}
		l.since, l.bound = s.view.extents.skip(l.Range, l.since), s.bound(l.Range)
		_, isDenied := slices.BinarySearch(denied, l.index)
		compacted := s.valuesFrom() > 1 && api.End(s.valuesFrom()-1).After(l.since)
		switch {
		case isDenied:
		case s.mayBeDiscarded(l.since):
			answer.Changed = append(answer.Changed, l.index)
		case !l.bound.After(l.since):
		case compacted || s.view.From().After(l.since), s.hidden > 0 && api.End(s.hidden).After(l.since):
			answer.Changed = append(answer.Changed, l.index)
		default:
			behind = append(behind, l)
		}
	}
	events, stop, complete := s.view.collect(behind, bytes)
	if !complete && !mutant.Is(mutant.CatchUpCutShort) {
		behind = slices.DeleteFunc(behind, func(l lagging) bool {
			cut := !stop.After(l.bound)
			if cut {
				answer.Changed = append(answer.Changed, l.index)
			}
			return cut
		})
		rest := newMatcher(behind)
		events = slices.DeleteFunc(events, func(e *kvpb.Event) bool { return !rest.wants(e) })
	}
	slices.Sort(answer.Changed)
	answer.Events = events
	return answer
}

// lagging is a watched range that may have events after the position since, but has none after the position bound.
type lagging struct {
	Range
	index        int64
	since, bound api.Position
}

// collect returns the events of the ranges, in order and without duplicates. If a limit ends the scan early, complete is false
// and stop is the position of the first event that was left out.
func (v *View) collect(ranges []lagging, bytes int) (events []*kvpb.Event, stop api.Position, complete bool) {
	if len(ranges) == 0 {
		return nil, stop, true
	}
	since, bound := ranges[0].since, ranges[0].bound
	for _, l := range ranges {
		since, bound = earlier(since, l.since), later(bound, l.bound)
	}
	m, steps := newMatcher(ranges), catchUpSteps
	for e := range v.events.After(since, nil, nil) {
		if position.Of(e).After(bound) {
			break
		}
		steps -= 1 + len(m.intervals)
		wanted := m.wants(e)
		if wanted {
			bytes -= eventBytes(e)
		}
		if steps < 0 || bytes < 0 {
			return events, position.Of(e), false
		}
		if wanted {
			events = append(events, e)
		}
	}
	return events, stop, true
}

// matcher decides whether an event belongs to at least one of a set of ranges, and is after that range's position.
type matcher struct {
	keys      map[string]api.Position // the earliest position of each single key
	intervals []lagging
}

func newMatcher(ranges []lagging) matcher {
	m := matcher{keys: map[string]api.Position{}}
	for _, l := range ranges {
		if len(l.End) > 0 || len(l.Key) == 0 {
			m.intervals = append(m.intervals, l)
		} else if since, ok := m.keys[string(l.Key)]; !ok || since.After(l.since) {
			m.keys[string(l.Key)] = l.since
		}
	}
	return m
}

func (m matcher) wants(e *kvpb.Event) bool {
	p := position.Of(e)
	if since, ok := m.keys[string(e.Kv.Key)]; ok && p.After(since) {
		return true
	}
	return slices.ContainsFunc(m.intervals, func(l lagging) bool { return p.After(l.since) && l.Contains(e.Kv.Key) })
}

func later(a, b api.Position) api.Position {
	if a.After(b) {
		return a
	}
	return b
}
