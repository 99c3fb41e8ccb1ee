package bucket

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// seekFiltersMax bounds the filters that Span.Seek tries. With more filters, reading every key is cheaper than seeking.
const seekFiltersMax = 64

// Span is a range, as in a kvpb.RangeRequest, and the filters whose keys are in it.
type Span struct {
	Key, End []byte
	// Whole is set if every key of the range is selected.
	Whole bool

	filters Filters
}

// Spans returns the ranges of the filters, sorted and disjoint.
func (all Filters) Spans() (spans []Span) {
	// Two filters' ranges are either disjoint, or one contains the other. The containing range sorts first.
	sorted := slices.SortedFunc(slices.Values(all), func(a, b Filter) int {
		if order := bytes.Compare(a.Key, b.Key); order != 0 {
			return order
		}
		return bytes.Compare(b.End, a.End)
	})
	for _, f := range sorted {
		if n := len(spans); n == 0 || !keyspace.Contains(spans[n-1].Key, spans[n-1].End, f.Key) {
			spans = append(spans, Span{Key: f.Key, End: f.End})
		}
		s := &spans[len(spans)-1]
		whole := f.segments == nil || (len(f.segments) == 1 && string(f.segments[0]) == ">")
		s.Whole = s.Whole || (whole && bytes.Equal(f.Key, s.Key) && bytes.Equal(f.End, s.End))
		s.filters = append(s.filters, f)
	}
	return spans
}

// Seek returns a lower bound for the next selected key at or after key, which must be in the span.
func (s Span) Seek(key []byte) []byte {
	if s.Whole || len(s.filters) > seekFiltersMax {
		return key
	}
	least := s.End
	for _, f := range s.filters {
		if next := f.seek(key); next != nil && bytes.Compare(next, least) < 0 {
			least = next
		}
	}
	return least
}

// seek returns a lower bound for the filter's next key at or after key, or nil if there is no such key.
func (f Filter) seek(key []byte) []byte {
	if bytes.Compare(key, f.Key) <= 0 {
		return f.Key
	}
	if f.segments == nil || !bytes.HasPrefix(key, f.Key) {
		return nil
	}
	at := len(f.Key)
	for i, want := range f.segments {
		last := i == len(f.segments)-1
		segment, _, more := bytes.Cut(key[at:], slash)
		switch {
		case last && string(want) == ">", !more && string(want) == "*":
			return key
		case last && string(want) == "*": // the key has too many segments
			return keyspace.PrefixEnd(key[:at+len(segment)+1])
		case string(want) != "*" && (last || !more || !bytes.Equal(segment, want)):
			first := slices.Concat(key[:at], want)
			if !last {
				first = append(first, '/')
			}
			if bytes.Compare(key, first) <= 0 {
				return first
			}
			return keyspace.PrefixEnd(key[:at])
		}
		at += len(segment) + 1
	}
	return key
}
