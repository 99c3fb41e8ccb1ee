package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/libs/client"
)

// storeWriters is the number of closed-loop writers per store. They share one connection.
const storeWriters = 16

// storesRows measure puts to several stores behind one hub.
func storesRows() (rows []row) {
	for _, n := range []int{1, 2, 4} {
		rows = append(rows, row{name: fmt.Sprintf("stores/%d", n), needs: fanOut, fresh: true,
			run: func(ctx context.Context, b *bench, s system) (result, error) {
				k, ok := s.(*kvorum)
				if !ok {
					return result{}, errUnsupported
				}
				return b.putToStores(ctx, k, n)
			}})
	}
	return rows
}

// putToStores adds n-1 stores and a hub to the first store. The result counts all of them.
func (b *bench) putToStores(ctx context.Context, first *kvorum, n int) (result, error) {
	stores := []*kvorum{first}
	for len(stores) < n {
		dir, err := os.MkdirTemp(b.home, "store")
		if err != nil {
			return result{}, err
		}
		k := &kvorum{bin: first.bin, fanOuts: first.fanOuts}
		defer k.stop()
		if err := k.start(ctx, dir); err != nil {
			return result{}, err
		}
		stores = append(stores, k)
	}
	var hub group
	defer hub.kill()
	url, err := startHub(&hub, b.home, stores)
	if err != nil {
		return result{}, err
	}
	all := group{procs: hub.procs}
	var clients []*client.Client
	for i, k := range stores {
		c, err := client.Connect(ctx, url, client.SubjectPrefix(storeName(i)), client.Timeout(startTimeout))
		if err != nil {
			return result{}, err
		}
		defer c.Close()
		if _, err := c.Put(ctx, b.key(0), b.value); err != nil { // waits for the link
			return result{}, err
		}
		clients, all.procs = append(clients, c), append(all.procs, k.group.procs...)
	}
	return b.closedLoop(ctx, &all, n*storeWriters, func(ctx context.Context, writer, _ int) error {
		_, err := clients[writer%n].Put(ctx, b.key(rand.IntN(b.keys)), b.value)
		return err
	})
}

// storeName is a store's account on the hub, and its subject prefix.
func storeName(i int) string { return fmt.Sprintf("store%d", i+1) }

// startHub starts a stock nats-server whose clients import the requests of every store.
func startHub(hub *group, dir string, stores []*kvorum) (url string, err error) {
	ports, err := freePorts(1)
	if err != nil {
		return "", err
	}
	var remotes, accounts, imports strings.Builder
	for i, k := range stores {
		name := storeName(i)
		fmt.Fprintf(&remotes, "{ urls: [\"nats://%s\"], account: %s }\n", k.leafPorts[0], name)
		fmt.Fprintf(&accounts, "%s: { exports: [{ service: \"kv.>\" }] }\n", name)
		fmt.Fprintf(&imports, "{ service: { account: %s, subject: \"kv.>\" }, to: \"%[1]s.kv.>\" }\n", name)
	}
	config := filepath.Join(dir, "hub.conf")
	text := fmt.Sprintf("listen: %s\nleafnodes { remotes: [\n%s] }\nno_auth_user: app\naccounts {\n%sapp: { users: [{ user: app }], imports: [\n%s] }\n}\n",
		ports[0], &remotes, &accounts, &imports)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return "", err
	}
	hub.add(dir, "hub", filepath.Join(stores[0].bin, "nats-server"), "-c", config).stateless = true
	return "nats://" + ports[0], hub.start()
}
