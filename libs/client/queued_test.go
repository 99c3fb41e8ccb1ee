package client

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

// queueing is a leader in whose queue a first attempt's timeout expires.
type queueing struct {
	here
	refused int
}

func (q *queueing) Answer(_ context.Context, m *nats.Msg, _ <-chan time.Time) (*nats.Msg, error) {
	if slices.Equal(m.Header[api.HeaderTimeout], waitHeader(quickAttempt)) && q.refused < 2 {
		q.refused++
		refusal := api.Errorf(api.KindOverloaded, "too many writes")
		return &nats.Msg{Header: refusal.Header(), Data: refusal.Body()}, nil
	}
	return &nats.Msg{}, nil
}

func TestOverloadedWriteWaitsLongerNextTime(t *testing.T) {
	leader := &queueing{}
	c := &Client{node: leader, timeout: time.Minute, link: &link{ctx: t.Context(), closed: t.Context()}}
	c.reads, c.writes = newLane(c, api.SubjectBatch), newLane(c, api.SubjectBatchLeader)
	_, err := c.do(t.Context(), request{subject: api.SubjectPut + "k", write: true, alone: true})
	must.OK(t, err)
	if leader.refused != 1 {
		t.Errorf("%d attempts had the first timeout, want 1", leader.refused)
	}
}
