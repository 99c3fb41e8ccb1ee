package main

import (
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// counterRows returns closed loops in which all clients write one key, each on a connection of its own: additions, and for
// comparison puts of a number.
func counterRows(clients []int) (rows []row) {
	for _, op := range []struct {
		name string
		kind drivers.Kind
	}{{"put", drivers.Put}, {"add", drivers.Add}} {
		for _, n := range clients {
			rows = append(rows, row{name: fmt.Sprintf("counter-%s/%d", op.name, n), needs: op.kind,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
					return b.loopOnOneKey(ctx, s, op.kind, n)
				}})
		}
	}
	return rows
}

func (b *bench) loopOnOneKey(ctx context.Context, s drivers.System, k drivers.Kind, clients int) (result, error) {
	session, err := s.Open(ctx, clients, drivers.Everywhere)
	if err != nil {
		return result{}, err
	}
	defer session.Close()
	if c, ok := session.(drivers.CounterCreator); ok && k == drivers.Add {
		if err := c.CreateCounters(ctx); err != nil {
			return result{}, err
		}
	}
	value := []byte("100000")
	return b.closedLoop(ctx, s.Servers(), clients, func(ctx context.Context, client, _ int) error {
		return session.Do(ctx, k, client, "/counter", value)
	})
}

// counterGoals returns the goal of additions by stock NATS clients.
func counterGoals() []goal {
	rate := between("stock", "counter-add/64", "stock", "counter-put/64", result.perSecond)
	return []goal{{"stock NATS client: additions to one key, 64 clients", "x puts", true, 0.8, rate}}
}
