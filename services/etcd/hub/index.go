package hub

import (
	"slices"

	"go.etcd.io/etcd/pkg/v3/adt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// scope is what decides which events a watch gets and how.
type scope struct {
	// The range as etcd has it: an empty end is the one key, a zero byte is
	// everything from key on.
	key, end        string
	prev            bool
	noPut, noDelete bool
}

func (s *scope) wants(e *kvpb.Event) bool {
	if e.Type == kvpb.Event_PUT {
		return !s.noPut
	}
	return !s.noDelete
}

func (s *scope) contains(key []byte) bool { return keyspace.Contains(s.key, s.end, key) }

// topic is the live watches of one scope.
type topic struct {
	scope
	watches []*watch      // each knows its place
	events  []*kvpb.Event // of the page that is being given out
}

// index finds the topics of a key.
type index struct {
	topics map[scope]*topic
	points map[string][]*topic // of single keys
	spans  adt.IntervalTree    // of ranges: each has a *[]*topic
}

func newIndex() index {
	return index{topics: make(map[scope]*topic), points: make(map[string][]*topic), spans: adt.NewIntervalTree()}
}

func (s *scope) interval() adt.Interval {
	end := s.end
	if keyspace.Unbounded(end) {
		end = "" // adt's infinity
	}
	return adt.NewStringAffineInterval(s.key, end)
}

func (x *index) add(w *watch) {
	t := x.topics[w.scope]
	if t == nil {
		t = &topic{scope: w.scope}
		x.topics[t.scope] = t
		if t.end == "" {
			x.points[t.key] = append(x.points[t.key], t)
		} else if at := x.spans.Find(t.interval()); at != nil {
			list := at.Val.(*[]*topic)
			*list = append(*list, t)
		} else {
			x.spans.Insert(t.interval(), &[]*topic{t})
		}
	}
	w.topic, w.place = t, len(t.watches)
	t.watches = append(t.watches, w)
}

func (x *index) remove(w *watch) {
	t, last := w.topic, len(w.topic.watches)-1
	t.watches[w.place] = t.watches[last]
	t.watches[w.place].place = w.place
	t.watches[last] = nil
	t.watches = t.watches[:last]
	w.topic = nil
	if last > 0 {
		return
	}
	delete(x.topics, t.scope)
	without := func(list []*topic) []*topic {
		return slices.DeleteFunc(list, func(other *topic) bool { return other == t })
	}
	if t.end == "" {
		if x.points[t.key] = without(x.points[t.key]); len(x.points[t.key]) == 0 {
			delete(x.points, t.key)
		}
		return
	}
	list := x.spans.Find(t.interval()).Val.(*[]*topic)
	if *list = without(*list); len(*list) == 0 {
		x.spans.Delete(t.interval())
	}
}

// match gives an event to the topics that want it, and returns those that had
// none of the page before added to touched.
func (x *index) match(e *kvpb.Event, touched []*topic) []*topic {
	give := func(topics []*topic) {
		for _, t := range topics {
			if t.wants(e) {
				if len(t.events) == 0 {
					touched = append(touched, t)
				}
				t.events = append(t.events, e)
			}
		}
	}
	give(x.points[string(e.Kv.Key)])
	if x.spans.Len() > 0 {
		x.spans.Visit(adt.NewStringAffinePoint(string(e.Kv.Key)), func(v *adt.IntervalValue) bool {
			give(*v.Val.(*[]*topic))
			return true
		})
	}
	return touched
}

// cover returns up to two ranges that contain all topics, and leave out the unwatched keys around key.
func (x *index) cover(key string) (ranges []scope) {
	below, above := scope{key: "\x00"}, scope{end: "\x00"}
	for s := range x.topics {
		switch {
		case s.contains([]byte(key)), max(len(s.key), len(s.end)) > api.MaxKeyBytes: // a longer bound may not fit into a request
			return []scope{{}}
		case s.key < key:
			below.end = max(below.end, s.end, s.key+"\x00")
		case above.key == "" || s.key < above.key:
			above.key = s.key
		}
	}
	return slices.DeleteFunc([]scope{below, above}, func(s scope) bool { return s.key == "" || s.end == "" })
}
