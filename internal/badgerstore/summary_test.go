package badgerstore

import (
	"bytes"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Replicas differ in which keys are in merged tables, and only those have summaries.
func TestDeleteWritesTheSameRowsFromSummaries(t *testing.T) {
	value := `value: "` + strings.Repeat("v", 4000) + `"`
	rows := func(merged bool) string {
		s := newScaled(t)
		defer func() { ok(t, s.node.Close()) }()
		s.entry(grant, setRule)
		s.each(3000, `put { key: "/b/#a" lease: 1 `+value+` }`)
		s.each(3000, `put { key: "/b/#b" ttl_millis: 5000 `+value+` }`)
		s.each(4500, `put { key: "/b/#c" value: "small" }`)
		s.reopen()
		if merged {
			merge(t, s.node)
			if n := headsInSummaries(t, s); n < 5000 {
				t.Errorf("only %d heads come from summaries", n)
			}
		}
		s.entry(deleteAll)
		return testkit.ShowAll(s.node.State(), store.EndOf(s.index))
	}
	if rows(true) != rows(false) {
		t.Error("the states differ")
	}
}

// headsInSummaries scans the records of keys, and counts the correct heads that it gets from summaries.
func headsInSummaries(t *testing.T, s *scaled) (n int) {
	t.Helper()
	view, err := s.node.State().Read(store.EndOf(s.index))
	ok(t, err)
	defer view.Close()
	it := view.Scan([]byte("k"), []byte("l"), false)
	defer it.Close()
	for it.Next() {
		value, err := view.Get(it.Key())
		ok(t, err)
		if head, verified := it.(store.HeadIterator).Head(1000); verified && len(head) > 0 && bytes.Equal(head, mvcc.Head(it.Key(), value)) {
			n++
		}
	}
	ok(t, it.Err())
	return n
}
