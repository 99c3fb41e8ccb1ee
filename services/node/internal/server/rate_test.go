package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestWriteOverTheRateWaitsInOrder(t *testing.T) {
	st := openEmptyStore(t)
	for _, newTerm := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newTestServer(t, st)
			s.setUser(&kvpb.Limits{Rate: 5}, "a", "b", "c")
			for range 5 {
				s.send(alice, put("a"))
			}
			s.raft.commit()
			waiting, refused := s.send(alice, put("b")), s.send(alice, put("a"))
			must.DeepEqual(t, refused.kinds(), []api.Kind{api.KindOverloaded})
			s.setUser(nil, "a", "b", "c")
			s.send(alice, put("c")) // it is not limited, but must not overtake b
			must.Equal(t, len(s.raft.proposals), 0)

			keys, kind, elections := []string{"b", "c"}, success, uint64(0)
			if newTerm {
				keys, kind, elections = []string{"c"}, api.KindNoLeader, 1
			}
			must.Equal(t, s.admission.WriteBytes() > 0, true)
			s.raft.term.Add(elections)
			time.Sleep(200 * time.Millisecond)
			synctest.Wait()
			must.DeepEqual(t, s.raft.proposedKeys(), keys)
			s.raft.commit()
			must.DeepEqual(t, waiting.kinds(), []api.Kind{kind})
			s.checkFinished(t)
		})
	}
}
