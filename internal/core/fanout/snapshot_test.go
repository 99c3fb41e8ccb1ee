package fanout_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// recentEvents has the revisions 5 and 6.
func recentEvents() *fanout.Log {
	l := fanout.NewLog(fanout.Limits{}, api.End(4))
	l.Add(&kvpb.FeedResponse{Compacted: 3, Through: &kvpb.Position{Revision: 6, Sub: 1}, Events: []*kvpb.Event{
		put("/a", 5, 0, true), put("/a", 6, 0, false), put("/b", 6, 1, true)}})
	return l
}

// A question from inside a revision that is not published goes to the store: it
// may come from a node that was ahead. Where the store has no such revision
// either, the answer is not `more`, for ever.
func TestFromInsideTheFuture(t *testing.T) {
	s := recentEvents().Snapshot()
	for name, c := range map[string]struct {
		since api.Position
		store bool
	}{
		"published":          {api.End(4), false},
		"inside a published": {api.Position{Revision: 6}, false},
		"the end":            {api.End(6), false},
		"a later revision":   {api.End(9), false},
		"inside a later one": {api.Position{Revision: 9, Sub: 2}, true},
		"before the window":  {api.End(3), true},
	} {
		wire := &kvpb.Position{Revision: c.since.Revision, Sub: c.since.Sub}
		answer, question, err := s.History(&kvpb.HistoryRequest{Since: wire}, fanout.Range{}, 1<<20)
		if err != nil || (question != nil) != c.store || !c.store && answer.More {
			t.Errorf("%s: %v, asks the store %v, %v", name, answer, question != nil, err)
		}
	}
	_, question, _ := s.History(&kvpb.HistoryRequest{Since: &kvpb.Position{Revision: 9, Sub: 2}}, fanout.Range{}, 1<<20)
	_, err := question.Answer(&kvpb.FeedResponse{Through: question.Request.After, Revision: 8})
	if api.KindOf(err) != api.KindFutureRevision {
		t.Errorf("from inside a revision that does not exist: %v", err)
	}
	answer, err := question.Answer(&kvpb.FeedResponse{Through: &kvpb.Position{Revision: 9, Sub: api.End(9).Sub}, Revision: 9, Events: []*kvpb.Event{put("/c", 9, 3, true)}})
	if err != nil || len(answer.Events) != 1 || answer.More {
		t.Errorf("from inside one that is not published: %v, %v", answer, err)
	}
}

// A question from before the compaction is told what it asks for, and where the history begins.
func TestFromBeforeTheCompaction(t *testing.T) {
	_, _, err := recentEvents().Snapshot().History(&kvpb.HistoryRequest{Since: &kvpb.Position{Revision: 1}}, fanout.Range{}, 1<<20)
	if api.KindOf(err) != api.KindCompacted || !strings.Contains(err.Error(), "revision 2 ") || !strings.Contains(err.Error(), "begins with revision 3") {
		t.Errorf("%v", err)
	}
	_, question, err := recentEvents().Snapshot().History(&kvpb.HistoryRequest{Since: &kvpb.Position{Revision: 2, Sub: api.End(2).Sub}}, fanout.Range{}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if err := question.Compacted(3); !strings.Contains(err.Error(), "revision 3 ") || !strings.Contains(err.Error(), "begins with revision 4") {
		t.Errorf("of a store that was restored: %v", err)
	}
}
