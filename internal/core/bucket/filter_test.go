package bucket

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

func TestFilter(t *testing.T) {
	for _, c := range []struct{ pattern, from, to, matches, others string }{
		{"", "/b/", "/b0", "/b/a /b/a/b /b/", "/b /bb/a /c/a"},
		{"/b/a", "/b/a", "", "/b/a", "/b/a/b /b/ab /b/"},
		{"/b/*", "/b/", "/b0", "/b/a /b/* /b/", "/b/a/b /b/a/"},
		{"/b/a/>", "/b/a/", "/b/a0", "/b/a/b /b/a/b/c", "/b/a /b/ab/c"},
		{"/b/*/c", "/b/", "/b0", "/b/a/c /b//c", "/b/a /b/a/cc /b/a/c/d /b/a/b/c"},
		{"/b/a*", "/b/a*", "", "/b/a*", "/b/a /b/ab"},
		{"/b/*/a*", "/b/", "/b0", "/b/x/a*", "/b/x/a /b/x/ab"},
		{"/b/a>", "/b/a>", "", "/b/a>", "/b/ab /b/a/b"},
		{"/b/>/a", "/b/>/a", "", "/b/>/a", "/b/x/a"},
		{"/b/*/>/a", "/b/", "/b0", "/b/x/>/a", "/b/x/y/a"},
	} {
		f := NewFilter("b", []byte(c.pattern))
		if string(f.Key) != c.from || string(f.End) != c.to {
			t.Errorf("%q has the range %q to %q", c.pattern, f.Key, f.End)
		}
		for want, keys := range map[bool]string{true: c.matches, false: c.others} {
			for key := range strings.FieldsSeq(keys) {
				if f.Match([]byte(key)) != want {
					t.Errorf("%q matches %q: want %v", c.pattern, key, want)
				}
			}
		}
	}
}

// checkFilters compares filters with a regular expression. Permissions rely on their ranges.
func checkFilters(t *testing.T, patterns []string, key string) {
	var raw [][]byte
	want := false
	for _, p := range patterns {
		raw = append(raw, []byte("/b/"+p))
		segments := strings.Split(p, "/")
		for i, s := range segments {
			segments[i] = regexp.QuoteMeta(s)
			if s == "*" {
				segments[i] = "[^/]*"
			} else if s == ">" && i == len(segments)-1 {
				segments[i] = "(?s:.*)"
			}
		}
		re, err := regexp.Compile("^" + strings.Join(segments, "/") + "$")
		if err != nil || strings.ContainsRune(p, '\uFFFD') {
			t.Skip("not UTF-8")
		}
		want = want || re.MatchString(key)
	}
	filters, whole := NewFilters("b", raw), []byte("/b/"+key)
	from, end := filters.Range()
	if got := filters.Match(whole); got != want || got && (bytes.Compare(whole, from) < 0 || bytes.Compare(whole, end) >= 0) {
		t.Fatalf("%q, with the range %q to %q, match %q: %v", patterns, from, end, key, got)
	}
}

// Scans rely on the spans, and skip to what Seek returns.
func TestSpansHaveAllSelectedKeys(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	path := func(choices ...string) []byte {
		b := []byte("/b")
		for range 1 + r.IntN(3) {
			b = append(append(b, '/'), choices[r.IntN(len(choices))]...)
		}
		return b
	}
	var keys [][]byte
	for range 150 {
		keys = append(keys, path("", "a", "a.", "a0", "b"))
	}
	slices.SortFunc(keys, bytes.Compare)
	for range 300 {
		var patterns [][]byte
		for range 1 + r.IntN(3) {
			patterns = append(patterns, path("", "a", "a.", "b", "*", "*", ">"))
		}
		filters := NewFilters("b", patterns)
		spans := filters.Spans()
		for i, key := range keys {
			in := slices.DeleteFunc(slices.Clone(spans), func(s Span) bool { return !keyspace.Contains(s.Key, s.End, key) })
			if selected := filters.Match(key); len(in) > 1 || selected && len(in) == 0 || !selected && len(in) == 1 && in[0].Whole {
				t.Fatalf("%q: %q is in the spans %v", patterns, key, in)
			}
			for j := i; len(in) == 1 && j < len(keys) && bytes.Compare(keys[j], in[0].Seek(key)) < 0; j++ {
				if filters.Match(keys[j]) {
					t.Fatalf("%q: a seek from %q skips %q", patterns, key, keys[j])
				}
			}
		}
	}
}

func TestRandomFilters(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	path := func() string {
		segments := make([]string, 1+r.IntN(3))
		for i := range segments {
			segments[i] = []string{"a", "b", "", "*", ">", "a*"}[r.IntN(6)]
		}
		return strings.Join(segments, "/")
	}
	for range 3000 {
		checkFilters(t, []string{path(), path()}[:1+r.IntN(2)], path())
	}
}

func FuzzFilter(f *testing.F) {
	f.Add("a/*/>", "a/b/c")
	f.Fuzz(func(t *testing.T, pattern, key string) { checkFilters(t, []string{pattern}, key) })
}
