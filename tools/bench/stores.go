package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// storeWriters is the number of closed-loop writers per store. They share one connection.
const storeWriters = 16

// storesRows measure puts to several stores behind one hub.
func storesRows() (rows []row) {
	for _, n := range []int{1, 2, 4} {
		rows = append(rows, row{name: fmt.Sprintf("stores/%d", n), needs: drivers.FanOut, fresh: true,
			run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
				k, ok := s.(*drivers.Kvorum)
				if !ok {
					return result{}, drivers.ErrUnsupported
				}
				return b.putToStores(ctx, k, n)
			}})
	}
	return rows
}

// putToStores adds n-1 stores and a hub to the first store. The result counts all of them.
func (b *bench) putToStores(ctx context.Context, first *drivers.Kvorum, n int) (result, error) {
	stores := []*drivers.Kvorum{first}
	for len(stores) < n {
		dir, err := os.MkdirTemp(b.home, "store")
		if err != nil {
			return result{}, err
		}
		k := &drivers.Kvorum{Bin: first.Bin, FanOuts: first.FanOuts}
		defer k.Stop()
		if err := k.Start(ctx, dir); err != nil {
			return result{}, err
		}
		stores = append(stores, k)
	}
	var hub procs.Group
	defer hub.Kill()
	url, err := drivers.StartHub(&hub, b.home, stores)
	if err != nil {
		return result{}, err
	}
	all := procs.Group{Procs: hub.Procs}
	var clients []*client.Client
	for i, k := range stores {
		c, err := client.Connect(ctx, url, client.SubjectPrefix(drivers.StoreName(i)), client.Timeout(drivers.StartTimeout))
		if err != nil {
			return result{}, err
		}
		defer c.Close()
		if _, err := c.Put(ctx, b.key(0), b.value); err != nil { // waits for the link
			return result{}, err
		}
		clients, all.Procs = append(clients, c), append(all.Procs, k.Servers().Procs...)
	}
	return b.closedLoop(ctx, &all, n*storeWriters, func(ctx context.Context, writer, _ int) error {
		_, err := clients[writer%n].Put(ctx, b.key(rand.IntN(b.keys)), b.value)
		return err
	})
}
