package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// row is some work, measured on a system that runs.
type row struct {
	name string
	// needs: systems without it have a dash.
	needs drivers.Kind
	// fresh: it has an empty cluster of its own.
	fresh bool
	// reusable: all rounds of a fresh row share that cluster.
	reusable bool
	// relayed: it shares a cluster whose servers reach each other through a relay.
	relayed bool
	// roundTrip is the relay's delay between zones. It is the same for the whole life of a cluster, because
	// fan-outs remember the shortest round trip that they have seen.
	roundTrip time.Duration
	// nodes are how many storage nodes that cluster has, 0 for three.
	nodes int
	// breaks: it ends servers, and a profile of it would say nothing.
	breaks bool
	// long: it measures for sustainedFactor times --time.
	long bool
	run  func(ctx context.Context, b *bench, s drivers.System) (result, error)
}

// rowsOf are all rows, in the order in which they run and are shown.
func rowsOf(o options) (rows []row) {
	rows = append(rows, idleRow("idle", drivers.Put, (*procs.Group).All), idleRow("idle-nodes", drivers.FanOut, (*procs.Group).Nodes))
	rows = append(rows, loadRows(o.clients)...)
	rows = append(rows, connectionRows(o.sharings)...)
	rows = append(rows, counterRows(o.clients)...)
	rows = append(rows, leaseRows()...)
	rows = append(rows, watchRows(o.watchers)...)
	rows = append(rows, rateRows(o.rates)...)
	rows = append(rows, sustainedRows()...)
	rows = append(rows, lightRow())
	rows = append(rows, memoryRow())
	rows = append(rows, listingRow("listing/values", drivers.ListValues), listingRow("listing/keys", drivers.ListKeys))
	rows = append(rows, uploadRows()...)
	rows = append(rows, scaleRows(o.watchers)...)
	rows = append(rows, storesRows()...)
	rows = append(rows, usersRows(o.clients)...)
	rows = append(rows, failoverRows()...)
	rows = append(rows, holdRows(o)...)
	rows = append(rows, agedRows(o.keys)...)
	rows = append(rows, latencyRows(o.roundTrips, o.rates)...)
	rows = append(rows, curveRows(o.curves)...)
	rows = append(rows, backupRows()...) // after these, most keys are gone
	return append(rows, keysRow(o.loadKeys))
}

// loadRows are the closed loops for each number of clients.
func loadRows(clients []int) (rows []row) {
	for _, l := range []struct {
		name string
		kind drivers.Kind
	}{
		{"put", drivers.Put}, {"compare-and-put", drivers.CompareAndPut}, {"get", drivers.Get}, {"get-serializable", drivers.GetSerializable},
		{"range-100", drivers.RangeOf100}, {"list-3000", drivers.KeysOf3000}, {"txn-4", drivers.TxnOf4},
	} {
		for _, n := range clients {
			rows = append(rows, row{name: fmt.Sprintf("%s/%d", l.name, n), needs: l.kind,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
					return b.loop(ctx, s, l.kind, n)
				}})
		}
	}
	return rows
}

// connectionsFor is how many connections so many clients share.
func connectionsFor(clients int) int { return max(1, clients/8) }

func (b *bench) loop(ctx context.Context, s drivers.System, k drivers.Kind, clients int) (result, error) {
	return b.loopOver(ctx, s, k, clients, connectionsFor(clients))
}

// loopOver measures a closed loop of clients that share the given number of connections.
func (b *bench) loopOver(ctx context.Context, s drivers.System, k drivers.Kind, clients, connections int) (result, error) {
	to := drivers.Everywhere
	if clients == 1 {
		to = drivers.AtLeader
	}
	session, err := s.Open(ctx, connections, to)
	if err != nil {
		return result{}, err
	}
	defer session.Close()
	key := func(int) string { return b.key(rand.IntN(b.keys)) }
	switch k {
	case drivers.RangeOf100:
		key = func(int) string { return b.key(rand.IntN(b.keys - 99)) }
	case drivers.KeysOf3000:
		key = func(int) string { return b.key(max(0, b.keys-3000)) }
	case drivers.CompareAndPut:
		own := drivers.Prefix + strconv.FormatUint(rand.Uint64(), 36) + "/" // nobody has written these
		key = func(client int) string { return own + strconv.Itoa(client) }
		if err := compares(ctx, session, own); err != nil {
			return result{}, err
		}
	}
	return b.closedLoop(ctx, s.Servers(), clients, func(ctx context.Context, client, _ int) error {
		return session.Do(ctx, k, client, key(client), b.value)
	})
}

// compares proves that a compare-and-put is refused after another's put.
func compares(ctx context.Context, session drivers.Session, own string) error {
	const client = drivers.ClientsMax - 1
	key := own + "proof"
	for _, k := range []drivers.Kind{drivers.CompareAndPut, drivers.CompareAndPut, drivers.Put} {
		if err := session.Do(ctx, k, client, key, nil); err != nil {
			return err
		}
	}
	if session.Do(ctx, drivers.CompareAndPut, client, key, nil) == nil {
		return errors.New("a compare-and-put with an old revision succeeded")
	}
	return nil
}

const (
	fillClients = 256
	// fillBatch is within every system's bound on the operations of a transaction.
	fillBatch = 100
)

// fill writes the first keys.
func (b *bench) fill(ctx context.Context, s drivers.System, keys int) error {
	return b.inBatches(ctx, s, keys, func(ctx context.Context, session drivers.Session, client int, batch []string) error {
		return session.PutAll(ctx, client, batch, b.value)
	})
}

// inBatches has many clients do something with the first keys, up to fillBatch at a time.
func (b *bench) inBatches(ctx context.Context, s drivers.System, keys int, do func(ctx context.Context, session drivers.Session, client int, batch []string) error) error {
	session, err := s.Open(ctx, connectionsFor(fillClients), drivers.Everywhere)
	if err != nil {
		return err
	}
	defer session.Close()
	return shareKeys(fillClients, keys, b.key, func(client int, batch []string) error {
		once, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := do(once, session, client, batch); err != nil {
			return fmt.Errorf("writing %d keys: %w", keys, err)
		}
		return nil
	})
}

// shareKeys shares the first keys among parallel clients, in batches of up to fillBatch.
func shareKeys(clients, keys int, key func(i int) string, do func(client int, batch []string) error) error {
	return procs.InParallel(clients, func(client int) (err error) {
		for at := client * fillBatch; at < keys && err == nil; at += clients * fillBatch {
			var batch []string
			for i := at; i < min(at+fillBatch, keys); i++ {
				batch = append(batch, key(i))
			}
			err = do(client, batch)
		}
		return err
	})
}

// idleTime is the least time of the idle rows.
const idleTime = 10 * time.Second

func idleRow(name string, needs drivers.Kind, of func(*procs.Group) *procs.Group) row {
	return row{name: name, needs: needs, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
		return b.window(ctx, of(s.Servers()), max(b.time, idleTime), func() {}, func() {}), nil
	}}
}
