package etcd

import (
	"log/slog"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

func (s *store) setRevisions(revision int64) {
	s.revision.Store(revision)
	s.compacted.Store(revision)
	s.compactedByClient.Store(revision)
}

func (s *store) revisions() [3]int64 {
	return [3]int64{s.revision.Load(), s.compacted.Load(), s.compactedByClient.Load()}
}

func TestAnotherUIDResetsRevisions(t *testing.T) {
	s := new(store)
	s.setRevisions(50)
	s.observe("old", 40)
	if got := s.revisions(); got != [3]int64{50, 50, 50} {
		t.Errorf("after the first UID: %v", got)
	}
	s.observe("new", 3)
	s.raiseFor("new", &s.revision, 3)
	s.raiseFor("old", &s.revision, 51) // a late reply
	if got := s.revisions(); got != [3]int64{3, 0, 0} {
		t.Errorf("after another UID: %v", got)
	}
}

// storeWithoutUID has seen revision 50. Its node's status is behind that, and a linearizable read returns current.
func storeWithoutUID(t *testing.T, current int) *store {
	t.Helper()
	s := fakeStore(t, answers{api.SubjectRange: func(*nats.Msg) *nats.Msg {
		m := answer(t, &kvpb.RangeResponse{Revision: int64(current)})
		m.Header.Set(api.HeaderRevision, strconv.Itoa(current))
		return m
	}})
	s.id.log = slog.New(slog.DiscardHandler)
	s.id.watches.Store(hub.New(nil, s.id.log))
	s.setRevisions(50)
	return s
}

func TestLaggingNodeIsNotAnotherStore(t *testing.T) {
	s := storeWithoutUID(t, 50)
	s.verify(testContext(t))
	if got := s.revisions(); got != [3]int64{50, 50, 50} || s.id.generation() != 0 {
		t.Errorf("revisions %v in generation %d", got, s.id.generation())
	}
}

func TestLowerRevisionIsAnotherStore(t *testing.T) {
	s := storeWithoutUID(t, 12)
	waittest.Until(t, "the reset", func() bool {
		s.observe("", 12)
		return s.id.generation() > 0
	})
	// Late results from the old store change nothing.
	s.replaced(0, 12)
	s.observeHub(hub.Message{Revision: 51})
	if got := s.revisions(); got[0] > 12 || got[1] != 0 || got[2] != 0 || s.id.generation() != 1 {
		t.Errorf("revisions %v in generation %d", got, s.id.generation())
	}
}
