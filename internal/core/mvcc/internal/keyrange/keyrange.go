// Package keyrange has intervals of user keys, and sets of such intervals. Unlike a keyspace.Range, an Interval has
// strings as bounds and always has an upper one, so intervals can be compared and used as keys of a tree.
package keyrange

import (
	"strings"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Interval is the user keys in [Lower, Upper). It is empty unless Lower < Upper.
type Interval struct{ Lower, Upper string }

// afterAllKeys is greater than every key, because it is longer than a key may be. It is the upper bound of an
// interval without an end.
var afterAllKeys = strings.Repeat("\xff", api.MaxKeyBytes+1)

// Of converts the range of a request. end must not be empty; "\x00" means that the range has no end.
func Of(key, end []byte) Interval {
	if keyspace.Unbounded(end) {
		return Interval{string(key), afterAllKeys}
	}
	return Interval{string(key), string(end)}
}

// Request is the inverse of Of.
func (i Interval) Request() (key, end []byte) {
	if i.Upper == afterAllKeys {
		return []byte(i.Lower), []byte{0}
	}
	return []byte(i.Lower), []byte(i.Upper)
}

// Contains reports whether a key is in the interval.
func (i Interval) Contains(key []byte) bool { return i.Lower <= string(key) && string(key) < i.Upper }

// Set is a set of keys, stored as intervals. The zero value is empty.
type Set struct {
	// uppers maps the lower bound of each interval to its upper bound. It is nil before the first Add.
	// Invariant: the intervals neither overlap nor touch.
	uppers ordered.Map[string, string]
}

// Find returns the interval of the set that contains a key, or false if the key is not in the set.
func (s *Set) Find(key []byte) (found Interval, ok bool) {
	if s.uppers == nil || s.uppers.Len() == 0 {
		return Interval{}, false
	}
	found = s.from(string(key))
	return found, string(key) < found.Upper
}

// from returns the last interval that begins at or before a key, or the zero interval.
func (s *Set) from(key string) (found Interval) {
	s.uppers.Descend(key, func(lower, upper string) bool {
		found = Interval{lower, upper}
		return false
	})
	return found
}

// Add adds an interval, and merges it with all that it overlaps or touches. For example, adding [c, f) to [a, c) and
// [e, h) gives the one interval [a, h).
func (s *Set) Add(i Interval) {
	if s.uppers == nil {
		s.uppers = ordered.NewMap[string, string]()
	}
	for s.uppers.Len() > 0 {
		other := s.from(i.Upper)
		if other.Upper == "" || other.Upper < i.Lower {
			break
		}
		s.uppers.Delete(other.Lower)
		i = Interval{min(i.Lower, other.Lower), max(i.Upper, other.Upper)}
	}
	s.uppers.Set(i.Lower, i.Upper)
}

// Remove takes one key out of the set. For example, removing c from [a, h) leaves [a, c) and [c\x00, h).
func (s *Set) Remove(key []byte) {
	around, found := s.Find(key)
	if !found {
		return
	}
	s.uppers.Delete(around.Lower)
	removed := OfKey(key)
	for _, rest := range [...]Interval{{around.Lower, removed.Lower}, {removed.Upper, around.Upper}} {
		if rest.Lower < rest.Upper {
			s.uppers.Set(rest.Lower, rest.Upper)
		}
	}
}

// Split divides an interval into the parts inside the set and those outside it, each in key order. For example, if
// the set is [c, e), then [a, h) has [c, e) inside, and [a, c) and [e, h) outside.
func (s *Set) Split(i Interval) (inside, outside []Interval) {
	if i.Lower >= i.Upper {
		return nil, nil
	}
	if s.uppers == nil {
		return nil, []Interval{i}
	}
	rest := i // the part of i that has not been added to inside or outside yet
	s.uppers.Ascend(s.from(i.Lower).Lower, func(lower, upper string) bool {
		common := Interval{max(lower, rest.Lower), min(upper, rest.Upper)}
		if common.Lower < common.Upper {
			if rest.Lower < common.Lower {
				outside = append(outside, Interval{rest.Lower, common.Lower})
			}
			inside = append(inside, common)
			rest.Lower = common.Upper
		}
		return common.Lower < rest.Upper
	})
	if rest.Lower < rest.Upper {
		outside = append(outside, rest)
	}
	return inside, outside
}

// OfKey returns the interval that contains only this key.
func OfKey(key []byte) Interval { return Interval{string(key), string(key) + "\x00"} }
