package main

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// isolateRow cuts the leader off from all other servers, while its clients can still reach it. The relay
// cannot undo that, so the row has a cluster of its own.
func isolateRow() row {
	return row{name: "failover-isolate", needs: drivers.Outliving, fresh: true, relayed: true, breaks: true,
		run: func(ctx context.Context, b *bench, s drivers.System) (result, error) { return b.isolate(ctx, s) }}
}

func (b *bench) isolate(ctx context.Context, s drivers.System) (result, error) {
	r, err := b.disturb(ctx, s, b.relay.Isolate)
	return r, errors.Join(err, b.relay.CheckBypass(s.Servers().Pids()...))
}
