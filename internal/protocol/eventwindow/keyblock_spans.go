package eventwindow

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// KeySpan stands for changes of some keys from First through Last. Revision is that of the newest of these changes.
type KeySpan struct {
	First    []byte `json:"first"`
	Last     []byte `json:"last"`
	Revision int64  `json:"revision"`
}

// KeySpans summarize any number of changes in bounded memory. Each changed key is in a span, but a span may also contain keys that
// have not changed. So KeySpans can prove that a range has not changed, and never that it has. They are sorted and do not overlap.
type KeySpans []KeySpan

// SummarizeKeys returns at most limit spans that contain all the given ones, which it reorders. limit must be positive.
//
// To reach the limit, it joins the neighbours that are least likely to have a watched range between them: first those in the same
// folder, such as the generated names of sessions or locks, and among them those with the longest common prefix.
func SummarizeKeys(spans []KeySpan, limit int) KeySpans {
	slices.SortFunc(spans, func(a, b KeySpan) int { return bytes.Compare(a.First, b.First) })
	spans = joinSpans(spans, func(last *KeySpan, i int) bool { return bytes.Compare(spans[i].First, last.Last) <= 0 })
	if extra := len(spans) - limit; extra > 0 {
		gaps := make([]spanGap, len(spans)-1)
		for i := range gaps {
			gaps[i] = gapBefore(spans, i+1)
		}
		slices.SortFunc(gaps, func(a, b spanGap) int {
			return cmp.Or(cmp.Compare(a.slashes, b.slashes), cmp.Compare(b.common, a.common), cmp.Compare(a.next, b.next))
		})
		closed := make([]bool, len(spans))
		for _, g := range gaps[:extra] {
			closed[g.next] = true
		}
		spans = joinSpans(spans, func(_ *KeySpan, i int) bool { return closed[i] })
	}
	return slices.Clone(spans)
}

// spanGap describes the keys on both sides of the space between two spans.
type spanGap struct {
	next    int // the index of the span after the gap
	common  int // the length of the keys' common prefix
	slashes int // 1 if a key has a slash after that prefix, so that the keys are in different folders
}

func gapBefore(spans []KeySpan, next int) spanGap {
	before, after := spans[next-1].Last, spans[next].First
	g := spanGap{next: next, common: len(keyspace.CommonPrefix(before, after))}
	if bytes.IndexByte(before[g.common:], '/') >= 0 || bytes.IndexByte(after[g.common:], '/') >= 0 {
		g.slashes = 1
	}
	return g
}

// joinSpans adds each span for which joins returns true to the span before it. It works in place.
func joinSpans(spans []KeySpan, joins func(last *KeySpan, i int) bool) []KeySpan {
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
func (s KeySpans) In(key, end []byte) KeySpans {
	s = s[sort.Search(len(s), func(i int) bool { return bytes.Compare(s[i].Last, key) >= 0 }):]
	return s[:sort.Search(len(s), func(i int) bool {
		return bytes.Compare(s[i].First, key) > 0 && !keyspace.Contains(key, end, s[i].First)
	})]
}

// Bytes returns about how much memory the spans take.
func (s KeySpans) Bytes() int {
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
