package upstream

import (
	"log/slog"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/hub"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
)

func (s *Store) setRevisions(revision int64) {
	s.revision.Store(revision)
	s.compacted.Store(revision)
	s.compactedByClient.Store(revision)
}

func (s *Store) revisions() [3]int64 {
	return [3]int64{s.revision.Load(), s.compacted.Load(), s.compactedByClient.Load()}
}

func TestAnotherUIDResetsRevisions(t *testing.T) {
	s := new(Store)
	s.setRevisions(50)
	s.Observe("old", 40)
	if got := s.revisions(); got != [3]int64{50, 50, 50} {
		t.Errorf("after the first UID: %v", got)
	}
	s.Observe("new", 3)
	s.raiseFor("new", &s.revision, 3)
	s.raiseFor("old", &s.revision, 51) // a late reply
	if got := s.revisions(); got != [3]int64{3, 0, 0} {
		t.Errorf("after another UID: %v", got)
	}
}

// storeAt has seen revision 50. Its node's status is behind that, and a linearizable read finds the revision current.
func storeAt(t *testing.T, current int64) *Store {
	t.Helper()
	s := fakeStore(t, testkit.Answers{api.SubjectRangeAt: func(*nats.Msg) *nats.Msg {
		if current >= 50 {
			return testkit.Answer(t, &kvpb.RangeAtResponse{Revision: current})
		}
		e := &api.Error{Kind: api.KindFutureRevision, Message: "not yet", Revision: current}
		return &nats.Msg{Header: e.Header(), Data: e.Body()}
	}})
	s.Observe("same", 0)
	s.id.log = slog.New(slog.DiscardHandler)
	s.id.watches.Store(hub.New(nil, s.id.log))
	s.setRevisions(50)
	return s
}

func TestLaggingNodeIsNotAnotherStore(t *testing.T) {
	s := storeAt(t, 50)
	s.verify(waittest.Context(t))
	if got := s.revisions(); got != [3]int64{50, 50, 50} || s.id.generation() != 0 {
		t.Errorf("revisions %v in generation %d", got, s.id.generation())
	}
}

func TestLowerRevisionIsAnotherStore(t *testing.T) {
	s := storeAt(t, 12)
	waittest.Until(t, "the reset", func() bool {
		s.Observe("same", 12)
		return s.id.generation() > 0
	})
	// Late results from the old store change nothing.
	s.replaced(0, 12)
	s.ObserveHub(hub.Message{Revision: 51})
	if got := s.revisions(); got[0] > 12 || got[1] != 0 || got[2] != 0 || s.id.generation() != 1 {
		t.Errorf("revisions %v in generation %d", got, s.id.generation())
	}
}

func TestRevisionsOfStatusDoNotGoBack(t *testing.T) {
	s := new(Store)
	s.revision.Store(7)
	for _, c := range []struct{ node, want int64 }{{6, 7}, {8, 8}, {7, 8}} {
		if h := s.StatusHeader(&kvpb.StatusResponse{Revision: c.node}); h.Revision != c.want {
			t.Errorf("a node at revision %d tells %d, want %d", c.node, h.Revision, c.want)
		}
	}
}

// fakeStore is a store whose only node answers as told.
func fakeStore(t testing.TB, told testkit.Answers) *Store {
	t.Helper()
	s := &Store{Client: testkit.Connect(t, told)}
	must.OK(t, must.Err(s.Status(t.Context(), "")))
	return s
}
