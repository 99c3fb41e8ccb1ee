package main

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// isolateRow cuts the leader off from all other servers, while its clients can still reach it. The relay
// cannot undo that, so the row has a cluster of its own.
func isolateRow() row {
	return row{name: "failover-isolate", needs: drivers.Outliving, fresh: true, relayed: true, breaks: true,
		run: func(ctx context.Context, b *bench, s drivers.System) (result, error) { return b.isolate(ctx, s) }}
}

func (b *bench) isolate(ctx context.Context, s drivers.System) (result, error) {
	w, err := b.startWriters(ctx, s, drivers.Movable)
	if err != nil {
		return result{}, err
	}
	defer w.stop()
	leader, err := s.Leader(ctx)
	if err != nil {
		return result{}, err
	}
	began := time.Now()
	b.relay.Isolate(leader)
	return w.since(ctx, began), b.relay.CheckBypass()
}
