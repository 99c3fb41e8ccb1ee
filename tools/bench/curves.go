package main

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// curve is the same load at several values of one parameter: first gets, then
// puts, whose work in the background would slow the gets down. Each value is a
// row, curve-NAME/VALUE, which has the puts. Its part /get has the gets.
type curve struct {
	name, title string
	parameter   string
	show        func(value float64) string
	values      []int // usual ones
	least, most int
	needs       kind // as in a row
	// prepare writes what the load finds, changes the bench, which is this value's
	// alone, and says how many clients there are.
	prepare func(ctx context.Context, b *bench, s system, value int) (clients int, err error)
	// restarts: all servers are killed and started after the load.
	restarts bool
	panels   []panel
}

const (
	// curveClients is enough for both systems to use the whole machine.
	curveClients = 64
	// valuesClients is fewer: all their values are on their way at the same time.
	valuesClients = 16
)

var curves = []curve{
	{
		name: "clients", title: "Clients", parameter: "clients", show: thousands, values: []int{1, 4, 16, 64, 256, 1000}, least: 1, most: clientsMax - 1, needs: get,
		prepare: func(ctx context.Context, b *bench, s system, clients int) (int, error) {
			return clients, b.fill(ctx, s, b.keys)
		},
		panels: []panel{putRate.logarithmic(), getRate.logarithmic()},
	},
	{
		name: "values", title: "Size of values", parameter: "size of a value", show: inBinary, values: []int{32, 256, 2 << 10, 16 << 10, 128 << 10, 1 << 20}, least: 1, most: 1 << 20, needs: get,
		prepare: valuesOf, panels: []panel{putRate.logarithmic(), getRate.logarithmic()},
	},
	{
		name: "history", title: "History of a key", parameter: "revisions of each key", show: thousands, values: []int{100, 1000, 10_000}, least: 1, most: 1_000_000, needs: get,
		prepare: historyOf, panels: []panel{putRate, getRate},
	},
	{
		name: "keys", title: "Keys", parameter: "keys", show: thousands, values: []int{1000, 100_000, 1_000_000}, least: fillBatch, most: 99_999_999, needs: get,
		prepare: keysOf, restarts: true,
		panels: []panel{putRate, getRate, {head: "put p50 ms", of: result.p50}, {head: "get p50 ms", part: "/get", of: result.p50},
			{head: "restart s", of: restartTime}, {head: "MB anonymous, node", of: nodeMemory}},
	},
	{
		name: "nodes", title: "Nodes", parameter: "nodes", show: thousands, values: []int{1, 3, 5}, least: 1, most: 7, needs: resizing,
		prepare: func(ctx context.Context, b *bench, s system, _ int) (int, error) {
			return curveClients, b.fill(ctx, s, b.keys)
		},
		panels: []panel{putRate, getRate},
	},
}

// curveRows are a row for each value of each curve.
func curveRows(points map[string]*[]int) (rows []row) {
	for _, c := range curves {
		for _, v := range *points[c.name] {
			r := row{name: fmt.Sprintf("curve-%s/%d", c.name, v), needs: c.needs, fresh: true, breaks: true,
				run: func(ctx context.Context, b *bench, s system) (result, error) { return c.at(ctx, *b, s, v) }}
			if c.needs == resizing {
				r.nodes = v
			}
			rows = append(rows, r)
		}
	}
	return rows
}

// at measures one value.
func (c curve) at(ctx context.Context, b bench, s system, value int) (result, error) {
	clients, err := c.prepare(ctx, &b, s, value)
	if err != nil {
		return result{}, err
	}
	wait.Sleep(ctx, b.quiet)
	gets, err := b.loop(ctx, s, get, clients)
	if err != nil {
		return gets, err
	}
	puts, err := b.loop(ctx, s, put, clients)
	puts.parts = []part{{"get", gets}}
	if err == nil && c.restarts {
		puts.Load = &loaded{}
		err = restart(ctx, &b, s, b.keys, puts.Load)
	}
	return puts, err
}

// keysOf fills an empty store.
func keysOf(ctx context.Context, b *bench, s system, keys int) (int, error) {
	b.keys = keys
	defer restAfter(ctx, keys)
	return curveClients, b.fill(ctx, s, keys)
}

// restAfter is for the background work of a large fill, which takes longer.
func restAfter(ctx context.Context, writes int) {
	wait.Sleep(ctx, min(restAfterLoad, time.Duration(writes)*10*time.Microsecond))
}

// valuesOf gives a few keys values of that size.
func valuesOf(ctx context.Context, b *bench, s system, size int) (int, error) {
	b.keys, b.value = valuesClients, bytes.Repeat([]byte("x"), size)
	session, err := s.open(ctx, connectionsFor(valuesClients), everywhere)
	if err != nil {
		return 0, err
	}
	defer session.close()
	return valuesClients, inParallel(b.keys, func(i int) error { return session.do(ctx, put, i, b.key(i), b.value) })
}

// historyOf writes a few keys again and again, all of them at a time.
func historyOf(ctx context.Context, b *bench, s system, revisions int) (int, error) {
	b.keys = fillBatch
	var keys []string
	for i := range b.keys {
		keys = append(keys, b.key(i))
	}
	defer restAfter(ctx, revisions*fillBatch)
	return curveClients, b.inBatches(ctx, s, revisions*fillBatch, func(ctx context.Context, session session, client int, _ []string) error {
		return session.putAll(ctx, client, keys, b.value)
	})
}
