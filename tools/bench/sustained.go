package main

import (
	"bytes"
	"context"
	"fmt"
)

const (
	// sustainedFactor times --time is long enough to include merges of the storage engines.
	sustainedFactor = 10
	// sustainedLargeBytes is the size of the values of sustained-put-4k.
	sustainedLargeBytes = 4 << 10
)

// sustainedRows are the headline rows: 64 clients for a long time.
func sustainedRows() []row {
	long := func(k kind, value []byte) func(context.Context, *bench, system) (result, error) {
		return func(ctx context.Context, b *bench, s system) (result, error) {
			longer := *b
			longer.time *= sustainedFactor
			if value != nil {
				longer.value, longer.keys = value, b.keys/10
			}
			return longer.loop(ctx, s, k, 64)
		}
	}
	return []row{
		{name: "sustained-put/64", needs: put, long: true, run: long(put, nil)},
		{name: "sustained-get/64", needs: get, long: true, run: long(get, nil)},
		{name: "sustained-put-4k/64", needs: put, long: true, fresh: true, run: long(put, bytes.Repeat([]byte("x"), sustainedLargeBytes))},
	}
}

// sustainedGoals are for each kind of client.
func sustainedGoals() (all []goal) {
	for _, c := range []struct {
		name, system string
		factor       float64
	}{{"Go client", "kvorum", 3}, {"stock NATS client", "stock", 3}, {"etcd's client", "gateway-inside", 1.5}} {
		for _, op := range []string{"put", "get"} {
			row := "sustained-" + op + "/64"
			all = append(all, goal{"sustained " + op + ", " + c.name, "x etcd", true, c.factor, between(c.system, row, "etcd", row, result.perSecond)})
		}
	}
	const small, large = "sustained-put/64", "sustained-put-4k/64"
	return append(all,
		goal{"sustained put: bytes written", "x etcd", false, 1.2, against(small, small, "etcd", writtenPerOp)},
		goal{"sustained put of 4 KiB: bytes written", "x etcd", false, 1.2, against(large, large, "etcd", writtenPerOp)},
		goal{"sustained put: anonymous memory of a node", "x etcd", false, 1.5, against(small, small, "etcd", nodeMemory)})
}

// versioned is a session of a store that keeps old versions until they are compacted.
type versioned interface {
	thinning
	// compact compacts the whole history.
	compact(ctx context.Context) error
}

// use gives a filled store a history. Each round overwrites every key, and creates and deletes
// another key beside it. A store without versions has no such history, and is left as it is.
func (b *bench) use(ctx context.Context, s system, rounds int) error {
	opened, err := s.open(ctx, 1, everywhere)
	if err != nil {
		return err
	}
	defer opened.close()
	store, ok := opened.(versioned)
	if !ok || rounds == 0 {
		return nil
	}
	for round := range rounds {
		err := b.inBatches(ctx, s, b.keys, func(ctx context.Context, session session, client int, batch []string) error {
			temporary := make([]string, len(batch))
			for i, key := range batch {
				temporary[i] = fmt.Sprintf("%s/%d", key, round)
			}
			for _, keys := range [][]string{batch, temporary} {
				if err := session.putAll(ctx, client, keys, b.value); err != nil {
					return err
				}
			}
			_, err := session.(versioned).deleteAll(ctx, client, temporary)
			return err
		})
		if err != nil {
			return fmt.Errorf("aging the store: %w", err)
		}
	}
	return store.compact(ctx)
}
