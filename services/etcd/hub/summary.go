package hub

import (
	"slices"

	"github.com/kvorum/kvorum/internal/keys/keyblock"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// summaries have the keys of the events that have left the window. A client resumes after its last event,
// which may be old. They show that it has missed none of those since, so the history need not be read.
type summaries struct {
	list  []summary // the oldest first
	floor int64     // they cover the dropped events of all later revisions
	bytes int
}

// summary stands for consecutive events.
type summary struct {
	keys    *keyblock.Set
	changed []int64 // the last revision of each key, by its rank
	last    int64   // the revision of the last event
}

func (s *summary) bytes() int { return max(summaryBytesMin, s.keys.Bytes()+8*len(s.changed)) }

func (all *summaries) add(events []*kvpb.Event) {
	keys := make([][]byte, len(events))
	for i, e := range events {
		keys[i] = e.Kv.Key
	}
	s := summary{keys: keyblock.NewSet(keys), last: events[len(events)-1].Kv.ModRevision}
	s.changed = make([]int64, s.keys.Len())
	for _, e := range events {
		s.changed[s.keys.Rank(e.Kv.Key)] = e.Kv.ModRevision
	}
	all.list, all.bytes = append(all.list, s), all.bytes+s.bytes()
	for all.bytes > summariesBytes {
		all.floor, all.bytes = all.list[0].last, all.bytes-all.list[0].bytes()
		all.list = slices.Delete(all.list, 0, 1)
	}
}

// unchanged reports whether it is certain that no event of a range was dropped from a revision on.
func (all *summaries) unchanged(revision int64, key, end []byte) bool {
	if revision <= all.floor {
		return false
	}
	for _, s := range slices.Backward(all.list) {
		if s.last < revision {
			break
		}
		for rank := range s.keys.Ranks(key, end) {
			if s.changed[rank] >= revision {
				return false
			}
		}
	}
	return true
}
