// Package keyrange has intervals of user keys, and sets of such intervals. Unlike a keyspace.Range, an Interval has
// strings as bounds and always has an upper one, so intervals can be compared and used as keys of a tree.
package keyrange

import (
	"strings"

	"github.com/tidwall/btree"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api"
)

// Interval is the user keys in [lower, upper).
type Interval struct{ Lower, Upper string }

// afterAllKeys is the upper bound of an interval without an end.
var afterAllKeys = strings.Repeat("\xff", api.MaxKeyBytes+1)

// Of converts a request's range that has an end.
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

func (i Interval) Contains(key []byte) bool { return i.Lower <= string(key) && string(key) < i.Upper }

// Set is a set of keys. The zero value is empty.
type Set struct {
	uppers btree.Map[string, string] // by lower bound; they neither overlap nor touch
}

// Find returns the interval that contains a key.
func (s *Set) Find(key []byte) (found Interval, ok bool) {
	if s.uppers.Len() == 0 {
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

func (s *Set) Add(i Interval) {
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

func (s *Set) Remove(key []byte) {
	i, ok := s.Find(key)
	if !ok {
		return
	}
	s.uppers.Delete(i.Lower)
	for _, rest := range [...]Interval{{i.Lower, string(key)}, {string(key) + "\x00", i.Upper}} {
		if rest.Lower < rest.Upper {
			s.uppers.Set(rest.Lower, rest.Upper)
		}
	}
}

// Split divides an interval into the parts inside and outside the set, each in order.
func (s *Set) Split(i Interval) (inside, outside []Interval) {
	s.uppers.Ascend(s.from(i.Lower).Lower, func(lower, upper string) bool {
		lower, upper = max(lower, i.Lower), min(upper, i.Upper)
		if lower < upper {
			if i.Lower < lower {
				outside = append(outside, Interval{i.Lower, lower})
			}
			inside, i.Lower = append(inside, Interval{lower, upper}), upper
		}
		return lower < i.Upper
	})
	if i.Lower < i.Upper {
		outside = append(outside, i)
	}
	return inside, outside
}

func OfKey(key []byte) Interval { return Interval{string(key), string(key) + "\x00"} }
