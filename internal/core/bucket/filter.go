package bucket

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/internal/protocol/keypattern"
	"github.com/kvorum/kvorum/libs/api"
)

// Range returns the range of a bucket's keys, as in a kvpb.RangeRequest.
func Range(name string) (key, end []byte) { return prefixRange([]byte(api.BucketPrefix(name))) }

// prefixRange returns the range of a prefix that ends in a slash.
func prefixRange(prefix []byte) (key, end []byte) {
	end = bytes.Clone(prefix)
	end[len(end)-1]++
	return prefix, end
}

// Filter selects keys of a bucket: see kvpb.BucketEntriesRequest.
type Filter struct {
	// Key and End are the smallest range, as in a kvpb.RangeRequest, that contains all keys that the filter selects.
	Key, End []byte

	segments [][]byte        // the pattern's segments from the first wildcard on; nil if it has no wildcard
	set      *keypattern.Set // matches all filters that NewFilters has returned together with this one
}

// NewFilter parses a filter that Check has accepted. An empty filter selects the whole bucket.
func NewFilter(name string, pattern []byte) Filter {
	if len(pattern) == 0 {
		pattern = []byte(api.BucketPrefix(name) + ">")
	}
	segments, literal := bytes.Split(pattern, slash), 0
	for i, s := range segments {
		if i > 0 && (string(s) == "*" || (string(s) == ">" && i == len(segments)-1)) {
			key, end := prefixRange(pattern[:literal:literal])
			return Filter{Key: key, End: end, segments: segments[i:]}
		}
		literal += len(s) + 1
	}
	return Filter{Key: pattern}
}

var slash = []byte{'/'}

// Match reports whether the filter selects a key.
func (f Filter) Match(key []byte) bool {
	if f.segments == nil {
		return bytes.Equal(key, f.Key)
	}
	rest, more := bytes.CutPrefix(key, f.Key)
	for i, want := range f.segments {
		if !more {
			return false
		}
		if string(want) == ">" && i == len(f.segments)-1 {
			return true
		}
		var segment []byte
		segment, rest, more = bytes.Cut(rest, slash)
		if string(want) != "*" && !bytes.Equal(segment, want) {
			return false
		}
	}
	return !more
}

// Filters selects the keys that at least one of its filters selects.
type Filters []Filter

// NewFilters parses the filters of a request. Without filters, the result selects the whole bucket.
func NewFilters(name string, patterns [][]byte) Filters {
	if len(patterns) == 0 {
		return Filters{NewFilter(name, nil)}
	}
	all, texts := make(Filters, len(patterns)), make([]string, len(patterns))
	for i, p := range patterns {
		all[i], texts[i] = NewFilter(name, p), cmp.Or(string(p), api.BucketPrefix(name)+">")
	}
	set := keypattern.NewSet(texts)
	for i := range all {
		all[i].set = set
	}
	return all
}

// Match reports whether any filter selects a key. If all is the result of NewFilters, Match tests all filters at once instead of
// trying each. So the elements of that result must not be replaced.
func (all Filters) Match(key []byte) bool {
	if len(all) > 1 && all[0].set != nil && all[0].set.Len() == len(all) {
		return all[0].set.Match(string(key))
	}
	return slices.ContainsFunc(all, func(f Filter) bool { return f.Match(key) })
}

// Range returns the smallest range that contains the ranges of all filters. Its end is never empty.
func (all Filters) Range() (key, end []byte) {
	for i, f := range all {
		to := f.End
		if len(to) == 0 {
			to = append(bytes.Clone(f.Key), 0)
		}
		if i == 0 || bytes.Compare(f.Key, key) < 0 {
			key = f.Key
		}
		if bytes.Compare(to, end) > 0 {
			end = to
		}
	}
	return key, end
}
