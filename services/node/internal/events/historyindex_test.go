package events

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
	"github.com/kvorum/kvorum/tests/testseed"
)

// history has one change in each revision, and counts those that are looked at.
type history struct {
	keys   [][]byte // by revision
	looked int
}

// newIndexedHistory changes a busy key, and in every 400th revision a key of its own.
func newIndexedHistory(revisions int) *history {
	h := &history{keys: make([][]byte, revisions+1)}
	for revision := range h.keys {
		h.keys[revision] = []byte("/busy")
		if revision%400 == 0 {
			h.keys[revision] = fmt.Appendf(nil, "/quiet/%d/key", revision/400)
		}
	}
	return h
}

func (h *history) newest() int64 { return int64(len(h.keys) - 1) }

func (h *history) events(q mvcc.EventQuery) (*mvcc.EventPage, error) {
	page := &mvcc.EventPage{Through: q.After}
	for revision := q.After.Revision + 1; revision <= h.newest(); revision++ {
		if q.Changes > 0 && revision > q.After.Revision+int64(q.Changes) {
			page.More = true
			break
		}
		h.looked++
		if q.Matches(h.keys[revision]) {
			page.Events = append(page.Events, &kvpb.Event{Kv: &kvpb.KeyValue{ModRevision: revision}})
		}
		page.Through = api.End(revision)
	}
	return page, nil
}

// checkWatch reads the events of a prefix after a revision, and compares them with the history.
func (h *history) checkWatch(t *testing.T, x *historyIndex, prefix string, after int64) {
	t.Helper()
	q := mvcc.EventQuery{After: api.End(after), Key: []byte(prefix), RangeEnd: keyspace.PrefixEnd([]byte(prefix))}
	var got, want []int64
	for q.After.Revision < h.newest() {
		page, err := x.Events(h.events, 0, h.newest(), q)
		must.OK(t, err)
		if !page.Through.After(q.After) {
			t.Fatalf("%s does not advance beyond %v", prefix, q.After)
		}
		for _, e := range page.Events {
			got = append(got, e.GetKv().GetModRevision())
		}
		q.After = page.Through
	}
	for revision := after + 1; revision <= h.newest(); revision++ {
		if q.Matches(h.keys[revision]) {
			want = append(want, revision)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s after %d: got the revisions %v, want %v", prefix, after, got, want)
	}
}

func TestQuietWatchesShareOnePass(t *testing.T) {
	const revisions, watches = 60_000, 150
	h, x := newIndexedHistory(revisions), new(historyIndex)
	for i := range watches {
		h.checkWatch(t, x, fmt.Sprintf("/quiet/%d/", i), int64(watches-i)) // they resume at different revisions
	}
	if most := 2*revisions + watches*2*blockChanges; h.looked > most {
		t.Errorf("%d watches looked at %d changes, want at most %d", watches, h.looked, most)
	}
	for _, prefix := range []string{"/busy", "/quiet/", "/", "/none"} {
		h.checkWatch(t, x, prefix, 777)
	}
}

func TestCompactedPositionsAreNotSkipped(t *testing.T) {
	h, x := newIndexedHistory(5000), new(historyIndex)
	h.checkWatch(t, x, "/none", 1)
	refuse := func(q mvcc.EventQuery) (*mvcc.EventPage, error) {
		if q.After.Revision < 1999 {
			return nil, api.Errorf(api.KindCompacted, "compacted")
		}
		return h.events(q)
	}
	_, err := x.Events(refuse, 2000, h.newest(), mvcc.EventQuery{After: api.End(1), Key: []byte("/none")})
	if api.KindOf(err) != api.KindCompacted {
		t.Errorf("a read from a compacted position returns %v", err)
	}
}

// A history whose keys take many times the memory of the index is still read about once, although the watches come one by one.
func TestLongHistoryIsReadOnce(t *testing.T) {
	const revisions, watches = 40 * blockChanges, 50
	h, x := newIndexedHistory(revisions), &historyIndex{limit: 1 << 20}
	for revision := range h.keys {
		h.keys[revision] = fmt.Appendf(nil, "/tenant/%d/busy/%040d", revision%watches, revision)
	}
	for i := range watches {
		h.checkWatch(t, x, fmt.Sprintf("/tenant/%d/quiet/", i), int64(watches-i))
	}
	if h.looked > 2*revisions {
		t.Errorf("%d watches looked at %d changes, want at most %d", watches, h.looked, 2*revisions)
	}
	if x.bytes > x.limit {
		t.Errorf("the index takes %d bytes, want at most %d", x.bytes, x.limit)
	}
}

// Blocks are built in any order, overlap, and are merged or dropped. None of that hides an event.
func TestMergedBlocksHideNoEvent(t *testing.T) {
	rng := testseed.New(t)
	h, x := newIndexedHistory(20*blockChanges), &historyIndex{limit: 400 << 10}
	for revision := range h.keys {
		h.keys[revision] = fmt.Appendf(nil, "/%d/%d", revision/500, rng.IntN(10_000))
	}
	for range 100 {
		after := rng.Int64N(h.newest())
		// Only one page is read, so that the blocks leave gaps.
		must.In(t).Get(x.Events(h.events, 0, h.newest(), mvcc.EventQuery{After: api.End(after), Key: h.keys[after+1]}))
		if rng.IntN(3) == 0 {
			h.checkWatch(t, x, string(h.keys[rng.IntN(len(h.keys))]), after)
		}
	}
}
