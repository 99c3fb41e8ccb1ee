package keyspace

import (
	"bytes"
	"slices"
)

// Range is the keys in [Lower, Upper). A nil Upper means no bound.
type Range struct{ Lower, Upper []byte }

// Of converts a key and an end, as messages have them, into a Range.
func Of(key, end []byte) Range {
	switch {
	case len(end) == 0:
		return Range{key, append(slices.Clip(key), 0)}
	case Unbounded(end):
		return Range{key, nil}
	}
	return Range{key, end}
}

// Accessed is like Of, but for permission checks: an empty range counts as an access to its first key.
func Accessed(key, end []byte) Range {
	if Empty(key, end) {
		end = nil
	}
	return Of(key, end)
}

// Prefix returns the range of all keys that begin with prefix.
func Prefix(prefix []byte) Range { return Of(prefix, PrefixEnd(prefix)) }

// Empty reports whether r contains no key.
func (r Range) Empty() bool { return r.Upper != nil && bytes.Compare(r.Lower, r.Upper) >= 0 }

// Single reports whether r contains exactly one key.
func (r Range) Single() bool {
	n := len(r.Lower)
	return len(r.Upper) == n+1 && r.Upper[n] == 0 && bytes.Equal(r.Upper[:n], r.Lower)
}

// Contains reports whether a key is in r.
func (r Range) Contains(key []byte) bool {
	return bytes.Compare(key, r.Lower) >= 0 && (r.Upper == nil || bytes.Compare(key, r.Upper) < 0)
}

// End returns the upper bound in the form of a message's range end.
func (r Range) End() []byte {
	if r.Upper == nil {
		return []byte{0}
	}
	return r.Upper
}

// Covers reports whether the bounds of o are within those of r.
func (r Range) Covers(o Range) bool {
	return bytes.Compare(o.Lower, r.Lower) >= 0 && !o.endsAfter(r)
}

func (r Range) endsAfter(o Range) bool {
	return o.Upper != nil && (r.Upper == nil || bytes.Compare(r.Upper, o.Upper) > 0)
}

// Intersect returns the keys that are in both ranges.
func (r Range) Intersect(o Range) Range {
	if bytes.Compare(o.Lower, r.Lower) > 0 {
		r.Lower = o.Lower
	}
	if r.endsAfter(o) {
		r.Upper = o.Upper
	}
	return r
}

// Set is sorted ranges that neither overlap nor touch.
type Set []Range

func byLower(a, b Range) int { return bytes.Compare(a.Lower, b.Lower) }

// Merge sorts non-empty ranges in place, and returns their union.
func Merge(all []Range) (merged Set) {
	slices.SortFunc(all, byLower)
	for _, r := range all {
		n := len(merged) - 1
		if n < 0 || (merged[n].Upper != nil && bytes.Compare(r.Lower, merged[n].Upper) > 0) {
			merged = append(merged, r)
		} else if r.endsAfter(merged[n]) {
			merged[n].Upper = r.Upper
		}
	}
	return merged
}

// Covers reports whether all keys of a non-empty range are in the set.
func (s Set) Covers(r Range) bool {
	i, found := slices.BinarySearchFunc(s, r, byLower)
	if !found {
		i--
	}
	return i >= 0 && s[i].Covers(r)
}

// Overlaps reports whether any key of r is in the set.
func (s Set) Overlaps(r Range) bool {
	return slices.ContainsFunc(s, func(o Range) bool { return !o.Intersect(r).Empty() })
}
