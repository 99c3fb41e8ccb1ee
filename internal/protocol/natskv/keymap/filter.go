package keymap

import (
	"strings"

	"github.com/kvorum/kvorum/internal/protocol/keypattern"
)

// Filter selects stored keys, as in kvpb.BucketEntriesRequest: a segment * stands for any one
// segment, and a last segment > for one or more.
type Filter struct {
	Pattern string
	// Prefix is the pattern up to its first wildcard: all of it for a single key.
	Prefix string
}

// ParseFilter translates a subject with wildcards into a Filter. It fails if the subject can match no key of the bucket.
func ParseFilter(bucket, subject string) (Filter, bool) {
	tokens := strings.Split(subject, ".")
	for i, want := range []string{"$KV", bucket} {
		switch {
		case i == len(tokens)-1 && tokens[i] == ">":
			return All(bucket), true
		case i == len(tokens)-1 || (tokens[i] != want && tokens[i] != "*"):
			return Filter{}, false
		}
	}
	pattern, prefix := []byte("/"+bucket), -1
	for i, token := range tokens[2:] {
		pattern = append(pattern, '/')
		start := len(pattern)
		if token == "*" || (token == ">" && i == len(tokens)-3) {
			pattern = append(pattern, token...)
			if prefix < 0 {
				prefix = start
			}
			continue
		}
		var ok bool
		// Refuse a token that decodes to "*" or ">", because the store would take that escaped wildcard for a real one.
		pattern, ok = appendSegment(pattern, token)
		if !ok || token == ">" || string(pattern[start:]) == "*" || string(pattern[start:]) == ">" {
			return Filter{}, false
		}
	}
	if prefix < 0 {
		prefix = len(pattern)
	}
	return Filter{Pattern: string(pattern), Prefix: string(pattern[:prefix])}, true
}

// All selects all keys of a bucket.
func All(bucket string) Filter {
	return Filter{Pattern: "/" + bucket + "/>", Prefix: "/" + bucket + "/"}
}

// Single reports whether the filter has no wildcard.
func (f Filter) Single() bool { return len(f.Prefix) == len(f.Pattern) }

// Range returns the key range that a user must be allowed to read in order to use the filter.
func (f Filter) Range() (key, end []byte) {
	if f.Single() {
		return []byte(f.Prefix), nil
	}
	return []byte(f.Prefix), append([]byte(f.Prefix[:len(f.Prefix)-1]), '/'+1)
}

// Patterns returns a set that matches the stored keys that any of the filters selects.
func Patterns(filters ...Filter) *keypattern.Set {
	patterns := make([]string, len(filters))
	for i, f := range filters {
		patterns[i] = f.Pattern
	}
	return keypattern.NewSet(patterns)
}

// Enclosing returns a filter whose range contains the ranges of all filters, which must belong to one bucket.
func Enclosing(filters []Filter) Filter {
	if len(filters) == 1 {
		return filters[0]
	}
	prefix := filters[0].Prefix + "."
	for _, f := range filters {
		for !strings.HasSuffix(prefix, "/") || !strings.HasPrefix(f.Prefix, prefix) {
			prefix = prefix[:strings.LastIndexByte(prefix[:len(prefix)-1], '/')+1]
		}
	}
	return Filter{Pattern: prefix + ">", Prefix: prefix}
}

// BucketsOf reports which buckets can have keys that match a subject with wildcards. The result some is false if no bucket can.
// Otherwise the result only is the name of the single bucket that can, or is empty if every bucket can. An empty subject matches
// every bucket.
func BucketsOf(subject string) (only string, some bool) {
	tokens := strings.Split(subject, ".")
	switch {
	case subject == "", subject == ">":
		return "", true
	case len(tokens) < 2 || (tokens[0] != "$KV" && tokens[0] != "*"):
		return "", false
	case tokens[1] == ">":
		return "", len(tokens) == 2
	case tokens[1] == "*":
		return "", len(tokens) > 2
	}
	return tokens[1], len(tokens) > 2 && ValidName(tokens[1])
}
