package keyblock

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Span stands for changes of some keys from First through Last. Revision is that of the newest of these changes.
type Span struct {
	First    []byte `json:"first"`
	Last     []byte `json:"last"`
	Revision int64  `json:"revision"`
}

// Spans summarize any number of changes in bounded memory. Each changed key is in a span, but a span may also contain keys that
// have not changed. So Spans can prove that a range has not changed, and never that it has. They are sorted and do not overlap.
type Spans []Span

// Summarize returns at most limit spans that contain all the given ones, which it reorders. limit must be positive.
//
// To reach the limit, it joins the neighbours that are least likely to have a watched range between them: first those in the same
// folder, such as the generated names of sessions or locks, and among them those with the longest common prefix.
func Summarize(spans []Span, limit int) Spans {
	slices.SortFunc(spans, func(a, b Span) int { return bytes.Compare(a.First, b.First) })
	spans = join(spans, func(last *Span, i int) bool { return bytes.Compare(spans[i].First, last.Last) <= 0 })
	if extra := len(spans) - limit; extra > 0 {
		gaps := make([]gap, len(spans)-1)
		for i := range gaps {
			gaps[i] = gapBefore(spans, i+1)
		}
		slices.SortFunc(gaps, func(a, b gap) int {
			return cmp.Or(cmp.Compare(a.slashes, b.slashes), cmp.Compare(b.common, a.common), cmp.Compare(a.next, b.next))
		})
		closed := make([]bool, len(spans))
		for _, g := range gaps[:extra] {
			closed[g.next] = true
		}
		spans = join(spans, func(_ *Span, i int) bool { return closed[i] })
	}
	return slices.Clone(spans)
}

// gap describes the keys on both sides of the space between two spans.
type gap struct {
	next    int // the index of the span after the gap
	common  int // the length of the keys' common prefix
	slashes int // 1 if a key has a slash after that prefix, so that the keys are in different folders
}

func gapBefore(spans []Span, next int) gap {
	before, after := spans[next-1].Last, spans[next].First
	g := gap{next: next, common: len(keyspace.CommonPrefix(before, after))}
	if bytes.IndexByte(before[g.common:], '/') >= 0 || bytes.IndexByte(after[g.common:], '/') >= 0 {
		g.slashes = 1
	}
	return g
}

// join adds each span for which joins returns true to the span before it. It works in place.
func join(spans []Span, joins func(last *Span, i int) bool) []Span {
	joined := spans[:min(len(spans), 1)]
	for i := 1; i < len(spans); i++ {
		last, next := &joined[len(joined)-1], spans[i]
		if !joins(last, i) {
			joined = append(joined, next)
			continue
		}
		last.Revision = max(last.Revision, next.Revision)
		if bytes.Compare(next.Last, last.Last) > 0 {
			last.Last = next.Last
		}
	}
	return joined
}

// In returns the spans that overlap a range. keyspace.Contains defines the range.
func (s Spans) In(key, end []byte) Spans {
	s = s[sort.Search(len(s), func(i int) bool { return bytes.Compare(s[i].Last, key) >= 0 }):]
	return s[:sort.Search(len(s), func(i int) bool {
		return bytes.Compare(s[i].First, key) > 0 && !keyspace.Contains(key, end, s[i].First)
	})]
}

// Bytes returns about how much memory the spans take.
func (s Spans) Bytes() int {
	const spanBytes = 56
	total := spanBytes * cap(s)
	for _, span := range s {
		total += cap(span.First)
		if !bytes.Equal(span.First, span.Last) { // the span of one key has one copy of it
			total += cap(span.Last)
		}
	}
	return total
}
