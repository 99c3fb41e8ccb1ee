package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
)

func TestCallsInFlightAreBounded(t *testing.T) {
	c := &Client{node: &answering{}, timeout: 50 * time.Millisecond, link: &link{ctx: t.Context(), closed: t.Context()}}
	c.reads, c.writes = newLane(c, api.SubjectBatch), newLane(c, api.SubjectBatchLeader)
	send := func(ctx context.Context, subject string, write bool) error {
		_, err := c.do(ctx, request{subject: subject, write: write, alone: true})
		return err
	}
	for range inFlightMax - 1 {
		c.writes.slots <- struct{}{}
	}
	for range 2 { // the last slot is released
		must.OK(t, send(t.Context(), api.SubjectPut+"k", true))
	}
	c.writes.slots <- struct{}{}
	var refused *api.Error
	if err := send(t.Context(), api.SubjectPut+"k", true); !errors.As(err, &refused) || refused.Kind != api.KindOverloaded {
		t.Errorf("without a slot: %v", err)
	}
	must.OK(t, send(t.Context(), api.SubjectGet+"k", false))
	must.OK(t, send(t.Context(), api.SubjectUnlock+"k", true))
	must.OK(t, send(fair.NewCall(t.Context(), "of a gateway"), api.SubjectPut+"k", true))
}
