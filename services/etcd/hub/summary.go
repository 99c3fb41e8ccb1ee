package hub

import (
	"slices"

	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// summaries hold the keys of the events that the watch hub has dropped from its in-memory window of recent events. A client
// resumes a watch after the last event that it received, which may be old. If the summaries show that no later dropped event
// matches the watch, the store's history need not be read.
type summaries struct {
	list  []summary // the oldest first
	floor int64     // the summaries cover the dropped events of all revisions after this one
	bytes int
}

// summary holds the keys of a run of consecutive events.
type summary struct {
	keys    *eventwindow.KeySet
	changed []int64 // the last revision of each key, indexed by the key's rank in keys
	last    int64   // the revision of the last event
}

func (s *summary) bytes() int { return max(summaryBytesMin, s.keys.Bytes()+8*len(s.changed)) }

func (all *summaries) add(events []*kvpb.Event) {
	keys := make([][]byte, len(events))
	for i, e := range events {
		keys[i] = e.Kv.Key
	}
	s := summary{keys: eventwindow.NewKeySet(keys), last: events[len(events)-1].Kv.ModRevision}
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

// unchanged reports whether it is certain that none of the events that were dropped from memory is in the key range and at or
// after revision.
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
