package main

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// curve measures the same load at several values of one parameter. Gets run first, because the background work
// after puts would slow them down. Each value is a row named curve-NAME/VALUE, which holds the result of the puts.
// The row's part /get holds the result of the gets.
type curve struct {
	name, title string
	parameter   string
	show        func(value float64) string
	values      []int // the default of --curve-NAME
	least, most int
	needs       drivers.Kind // see row.needs
	// prepare writes the keys that the load needs, and returns the number of clients. It may change b, which is a copy
	// for this value.
	prepare func(ctx context.Context, b *bench, s drivers.System, value int) (clients int, err error)
	// restarts is set if all servers are killed and restarted after the load.
	restarts bool
	panels   []panel
}

const (
	// curveClients is enough for both systems to use the whole machine.
	curveClients = 64
	// valuesClients is lower, because every client has a value of up to 1 MiB in flight.
	valuesClients = 16
)

var curves = []curve{
	{
		name: "clients", title: "Clients", parameter: "clients", show: chart.Thousands, values: []int{1, 4, 16, 64, 256, 1000}, least: 1, most: drivers.ClientsMax - 1, needs: drivers.Get,
		prepare: func(ctx context.Context, b *bench, s drivers.System, clients int) (int, error) {
			return clients, b.fill(ctx, s, b.keys)
		},
		panels: []panel{putRate.logarithmic(), getRate.logarithmic()},
	},
	{
		name: "values", title: "Size of values", parameter: "size of a value", show: chart.Bytes, values: []int{32, 256, 2 << 10, 16 << 10, 128 << 10, 1 << 20}, least: 1, most: 1 << 20, needs: drivers.Get,
		prepare: valuesOf, panels: []panel{putRate.logarithmic(), getRate.logarithmic()},
	},
	{
		name: "history", title: "History of a key", parameter: "revisions of each key", show: chart.Thousands, values: []int{100, 1000, 10_000}, least: 1, most: 1_000_000, needs: drivers.Get,
		prepare: historyOf, panels: []panel{putRate, getRate},
	},
	{
		name: "keys", title: "Keys", parameter: "keys", show: chart.Thousands, values: []int{1000, 100_000, 1_000_000}, least: fillBatch, most: 99_999_999, needs: drivers.Get,
		prepare: keysOf, restarts: true,
		panels: []panel{putRate, getRate, {head: "put p50 ms", of: result.p50}, {head: "get p50 ms", part: "/get", of: result.p50},
			{head: "restart s", of: restartTime}, {head: "MB anonymous, node", of: nodeMemory}},
	},
	{
		name: "nodes", title: "Nodes", parameter: "nodes", show: chart.Thousands, values: []int{1, 3, 5}, least: 1, most: 7, needs: drivers.Resizing,
		prepare: func(ctx context.Context, b *bench, s drivers.System, _ int) (int, error) {
			return curveClients, b.fill(ctx, s, b.keys)
		},
		panels: []panel{putRate, getRate},
	},
}

// curveRows returns a row for each value of each curve.
func curveRows(points map[string]*[]int) (rows []row) {
	for _, c := range curves {
		for _, v := range *points[c.name] {
			r := row{name: fmt.Sprintf("curve-%s/%d", c.name, v), needs: c.needs, fresh: true, breaks: true,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) { return c.at(ctx, *b, s, v) }}
			if c.needs == drivers.Resizing {
				r.nodes = v
			}
			rows = append(rows, r)
		}
	}
	return rows
}

// at measures one value.
func (c curve) at(ctx context.Context, b bench, s drivers.System, value int) (result, error) {
	clients, err := c.prepare(ctx, &b, s, value)
	if err != nil {
		return result{}, err
	}
	wait.Sleep(ctx, b.quiet)
	gets, err := b.loop(ctx, s, drivers.Get, clients)
	if err != nil {
		return gets, err
	}
	puts, err := b.loop(ctx, s, drivers.Put, clients)
	puts.parts = []part{{"get", gets}}
	if err == nil && c.restarts {
		puts.Load = &loaded{}
		err = restart(ctx, &b, s, b.keys, puts.Load)
	}
	return puts, err
}

// keysOf prepares the curve "keys": it fills an empty store with the given number of keys.
func keysOf(ctx context.Context, b *bench, s drivers.System, keys int) (int, error) {
	b.keys = keys
	defer restAfter(ctx, keys)
	return curveClients, b.fill(ctx, s, keys)
}

// restAfter waits for the background work that follows a fill, for longer after more writes.
func restAfter(ctx context.Context, writes int) {
	wait.Sleep(ctx, min(restAfterLoad, time.Duration(writes)*10*time.Microsecond))
}

// valuesOf prepares the curve "values": it writes one key for each client, with a value of the given size.
func valuesOf(ctx context.Context, b *bench, s drivers.System, size int) (int, error) {
	b.keys, b.value = valuesClients, bytes.Repeat([]byte("x"), size)
	session, err := s.Open(ctx, connectionsFor(valuesClients), drivers.Everywhere)
	if err != nil {
		return 0, err
	}
	defer session.Close()
	return valuesClients, procs.InParallel(b.keys, func(i int) error { return session.Do(ctx, drivers.Put, i, b.key(i), b.value) })
}

// historyOf prepares the curve "history": it overwrites 100 keys the given number of times, with one transaction
// each time.
func historyOf(ctx context.Context, b *bench, s drivers.System, revisions int) (int, error) {
	b.keys = fillBatch
	var keys []string
	for i := range b.keys {
		keys = append(keys, b.key(i))
	}
	defer restAfter(ctx, revisions*fillBatch)
	return curveClients, b.inBatches(ctx, s, revisions*fillBatch, func(ctx context.Context, session drivers.Session, client int, _ []string) error {
		return session.PutAll(ctx, client, keys, b.value)
	})
}
