package eventwindow

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/tests/testseed"
)

func spanOf(key []byte, revision int64) KeySpan {
	return KeySpan{First: key, Last: key, Revision: revision}
}

// Spans never hide a change, and are exact while they are within their limit.
func TestSpansContainEveryChange(t *testing.T) {
	rng := testseed.New(t)
	randomKey := func() (key []byte) {
		for range 1 + rng.IntN(4) {
			key = append(key, "\x00/ab\xff"[rng.IntN(5)])
		}
		return key
	}
	for range 200 {
		limit := 1 + rng.IntN(80)
		var changes []KeySpan
		var spans KeySpans
		for range 5 {
			for range rng.IntN(15) {
				changes = append(changes, spanOf(randomKey(), 1+rng.Int64N(100)))
				spans = append(spans, changes[len(changes)-1])
			}
			spans = SummarizeKeys(spans, limit)
		}
		if len(spans) > limit {
			t.Fatalf("got %d spans, want at most %d", len(spans), limit)
		}
		for range 50 {
			key := randomKey()
			end := [][]byte{nil, {0}, keyspace.PrefixEnd(key), slices.Concat(key, randomKey())}[rng.IntN(4)]
			var got, want int64
			for _, s := range spans.In(key, end) {
				got = max(got, s.Revision)
			}
			for _, c := range changes {
				if keyspace.Contains(key, end, c.First) {
					want = max(want, c.Revision)
				}
			}
			if got < want || got > want && len(changes) <= limit {
				t.Fatalf("the newest change of [%q, %q) has revision %d, want %d", key, end, got, want)
			}
		}
	}
}

func TestGeneratedNamesAreJoinedFirst(t *testing.T) {
	rng := testseed.New(t)
	changes := []KeySpan{spanOf([]byte("/services/production/api/1"), 2), spanOf([]byte("/services/production/web/1"), 3)}
	for range 1000 {
		changes = append(changes, spanOf(fmt.Appendf(nil, "/s/%x", rng.Uint64()), 4))
	}
	quiet := []byte("/services/production/db/")
	if found := SummarizeKeys(changes, 3).In(quiet, keyspace.PrefixEnd(quiet)); len(found) > 0 {
		t.Errorf("%s is in the span from %s through %s", quiet, found[0].First, found[0].Last)
	}
}
