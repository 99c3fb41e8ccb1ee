package mvcc

import (
	"strings"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/libs/api"
)

// interval is the user keys in [lower, upper).
type interval struct{ lower, upper string }

// afterAllKeys is the upper bound of an interval without an end.
var afterAllKeys = strings.Repeat("\xff", api.MaxKeyBytes+1)

// intervalOf converts a request's range that has an end.
func intervalOf(key, end []byte) interval {
	if isOpenEnd(end) {
		return interval{string(key), afterAllKeys}
	}
	return interval{string(key), string(end)}
}

// request is the inverse of intervalOf.
func (i interval) request() (key, end []byte) {
	if i.upper == afterAllKeys {
		return []byte(i.lower), []byte{0}
	}
	return []byte(i.lower), []byte(i.upper)
}

func (i interval) contains(key []byte) bool { return i.lower <= string(key) && string(key) < i.upper }

// intervals is a set of keys. The zero value is empty.
type intervals struct {
	uppers btree.Map[string, string] // by lower bound; they neither overlap nor touch
}

// find returns the interval that contains a key.
func (s *intervals) find(key []byte) (found interval, ok bool) {
	if s.uppers.Len() == 0 {
		return interval{}, false
	}
	found = s.from(string(key))
	return found, string(key) < found.upper
}

// from returns the last interval that begins at or before a key, or the zero interval.
func (s *intervals) from(key string) (found interval) {
	s.uppers.Descend(key, func(lower, upper string) bool {
		found = interval{lower, upper}
		return false
	})
	return found
}

func (s *intervals) add(i interval) {
	for s.uppers.Len() > 0 {
		other := s.from(i.upper)
		if other.upper == "" || other.upper < i.lower {
			break
		}
		s.uppers.Delete(other.lower)
		i = interval{min(i.lower, other.lower), max(i.upper, other.upper)}
	}
	s.uppers.Set(i.lower, i.upper)
}

func (s *intervals) remove(key []byte) {
	i, ok := s.find(key)
	if !ok {
		return
	}
	s.uppers.Delete(i.lower)
	for _, rest := range [...]interval{{i.lower, string(key)}, {string(key) + "\x00", i.upper}} {
		if rest.lower < rest.upper {
			s.uppers.Set(rest.lower, rest.upper)
		}
	}
}

// split divides an interval into the parts inside and outside the set, each in order.
func (s *intervals) split(i interval) (inside, outside []interval) {
	s.uppers.Ascend(s.from(i.lower).lower, func(lower, upper string) bool {
		lower, upper = max(lower, i.lower), min(upper, i.upper)
		if lower < upper {
			if i.lower < lower {
				outside = append(outside, interval{i.lower, lower})
			}
			inside, i.lower = append(inside, interval{lower, upper}), upper
		}
		return lower < i.upper
	})
	if i.lower < i.upper {
		outside = append(outside, i)
	}
	return inside, outside
}
