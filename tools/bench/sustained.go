package main

import (
	"bytes"
	"context"
	"fmt"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

const (
	// sustainedFactor times --time is long enough to include merges of the storage engines.
	sustainedFactor = 10
	// sustainedLargeBytes is the size of the values of sustained-put-4k.
	sustainedLargeBytes = 4 << 10
)

// sustainedRows have 64 clients for a long time.
func sustainedRows() []row {
	long := func(k drivers.Kind, value []byte) func(context.Context, *bench, drivers.System) (result, error) {
		return func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			longer := *b
			longer.time *= sustainedFactor
			if value != nil {
				longer.value, longer.keys = value, b.keys/10
			}
			return longer.loop(ctx, s, k, 64)
		}
	}
	return []row{
		{name: "sustained-put/64", needs: drivers.Put, long: true, run: long(drivers.Put, nil)},
		{name: "sustained-get/64", needs: drivers.Get, long: true, run: long(drivers.Get, nil)},
		{name: "sustained-put-4k/64", needs: drivers.Put, long: true, fresh: true, run: long(drivers.Put, bytes.Repeat([]byte("x"), sustainedLargeBytes))},
	}
}

// sustainedGoals returns the Go client's goals for throughput, disk writes and memory. connectionGoals has those of
// the other clients.
func sustainedGoals() (all []goal) {
	for _, op := range []string{"put", "get"} {
		row := "sustained-" + op + "/64"
		all = append(all, goal{"sustained " + op + ", Go client", "x etcd", true, 3, against(row, row, "etcd", result.perSecond)})
	}
	const small, large = "sustained-put/64", "sustained-put-4k/64"
	return append(all,
		goal{"sustained put: bytes written", "x etcd", false, 1.2, against(small, small, "etcd", writtenPerOp)},
		goal{"sustained put of 4 KiB: bytes written", "x etcd", false, 1.2, against(large, large, "etcd", writtenPerOp)},
		goal{"sustained put: anonymous memory of a node", "x etcd", false, 1.5, against(small, small, "etcd", nodeMemory)})
}

// use ages a filled store, and then compacts it. Each round overwrites every key, and creates and deletes one
// temporary key for each. A store that keeps no old versions is left unchanged.
func (b *bench) use(ctx context.Context, s drivers.System, rounds int) error {
	opened, err := s.Open(ctx, 1, drivers.Everywhere)
	if err != nil {
		return err
	}
	defer opened.Close()
	store, ok := opened.(drivers.Versioned)
	if !ok || rounds == 0 {
		return nil
	}
	for round := range rounds {
		err := b.inBatches(ctx, s, b.keys, func(ctx context.Context, session drivers.Session, client int, batch []string) error {
			temporary := make([]string, len(batch))
			for i, key := range batch {
				temporary[i] = fmt.Sprintf("%s/%d", key, round)
			}
			for _, keys := range [][]string{batch, temporary} {
				if err := session.PutAll(ctx, client, keys, b.value); err != nil {
					return err
				}
			}
			_, err := session.(drivers.Versioned).DeleteAll(ctx, client, temporary)
			return err
		})
		if err != nil {
			return fmt.Errorf("aging the store: %w", err)
		}
	}
	return store.Compact(ctx)
}
