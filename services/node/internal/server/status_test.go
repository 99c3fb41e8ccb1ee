package server

import (
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/requestlog"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Requests share a status, but not one that is older than they are.
func TestWaitingRequestsShareAStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, out := &Server{ctx: t.Context(), statuses: wait.NewQueue[*request]()}, newTestReads().out
		statuses := make(chan *kvpb.StatusResponse)
		defer close(statuses)
		go s.answerStatuses(func() (*kvpb.StatusResponse, error) { return <-statuses, nil })
		for range 100 {
			m := &nats.Msg{Subject: api.SubjectStatus}
			s.statuses.Put(&request{Request: requestlog.Request{Msg: m, Parsed: must.Get(wire.Status.Parse(m, ""))}, out: out})
			synctest.Wait()
		}
		for _, want := range []int64{1, 100} {
			statuses <- &kvpb.StatusResponse{}
			synctest.Wait()
			if out.answered.Load() != want {
				t.Errorf("%d requests are answered, want %d", out.answered.Load(), want)
			}
		}
	})
}
