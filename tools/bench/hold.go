package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

const (
	holdPrefix  = "/hold/"
	holdLastKey = drivers.Prefix + "last"
	holdClients = 8
	// holdTxnBytes bounds the values of one transaction, because etcd keeps thousands of log entries in memory.
	holdTxnBytes = 200 << 10
)

// holdRows measure for how long one command that changes very many keys blocks the writes of other clients. The
// commands are the revocation of a lease and the deletion of a range.
func holdRows(o options) (rows []row) {
	for _, of := range []string{"lease", "range"} {
		rows = append(rows, row{name: "hold-" + of, needs: drivers.AsKubernetes, run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
			return b.hold(ctx, s, o, of == "lease")
		}})
	}
	return rows
}

func (b *bench) hold(ctx context.Context, s drivers.System, o options, leased bool) (r result, err error) {
	opened, err := s.Open(ctx, holdClients, drivers.Everywhere)
	if err != nil {
		return r, err
	}
	defer opened.Close()
	session := opened.(*drivers.EtcdSession)
	client, lease := session.Of(0), clientv3.NoLease
	if leased {
		granted, err := client.Grant(ctx, drivers.LeaseTTLSeconds)
		if err != nil {
			return r, err
		}
		lease = granted.ID
	}
	if err := b.fillHold(ctx, session, o.holdKeys, lease); err != nil {
		return r, err
	}
	if o.holdCold {
		if err := s.Servers().Evict(ctx, b.home); err != nil {
			return r, err
		}
	}
	var watchers *holdWatchers
	if o.holdWatch {
		watchers = startHoldWatchers(ctx, session, len(s.Servers().Nodes().Procs))
	}
	w, err := b.startWriters(ctx, s, drivers.Everywhere)
	if err != nil {
		return r, err
	}
	defer w.stop()
	began := time.Now()
	if o.holdWatch {
		watchers.reset(began)
	}
	if leased {
		_, err = client.Revoke(ctx, lease)
	} else {
		_, err = client.Delete(ctx, holdPrefix, clientv3.WithPrefix())
	}
	if err != nil && !errors.Is(err, rpctypes.ErrTimeout) { // etcd answers after 7 s, and goes on
		return r, err
	}
	r = w.since(ctx, began)
	if o.holdWatch {
		watched, err := watchers.finish(ctx, client)
		if err != nil {
			return r, err
		}
		r.parts = []part{{"watch", watched}}
	}
	left, err := client.Get(ctx, holdPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err == nil && left.Count > 0 {
		err = fmt.Errorf("%d keys are left", left.Count)
	}
	return r, err
}

// holdWatchers watch the writers' keys, up to the event of holdLastKey.
type holdWatchers struct {
	gaps
	ended chan error
}

func startHoldWatchers(ctx context.Context, session *drivers.EtcdSession, n int) *holdWatchers {
	w := &holdWatchers{gaps{each: make([]gap, n)}, make(chan error, n)}
	for i := range n {
		go func() { w.ended <- w.watch(ctx, session.Of(i), i) }()
	}
	return w
}

func (w *holdWatchers) watch(ctx context.Context, client *clientv3.Client, i int) error {
	for response := range client.Watch(ctx, drivers.Prefix, clientv3.WithPrefix(), clientv3.WithPrevKV()) {
		if err := response.Err(); err != nil {
			return err
		}
		now := time.Now()
		for _, e := range response.Events {
			w.returned(i, now, now, nil)
			if string(e.Kv.Key) == holdLastKey {
				return nil
			}
		}
	}
	return errors.New("a watch ended early")
}

// finish waits until all watchers have caught up, and returns the longest gap of any of them.
func (w *holdWatchers) finish(ctx context.Context, client *clientv3.Client) (r result, err error) {
	if _, err := client.Put(ctx, holdLastKey, ""); err != nil {
		return r, err
	}
	for range len(w.each) {
		err = errors.Join(err, <-w.ended)
	}
	w.into(&r, time.Now())
	r.Failover.Gap = r.Failover.ClientGap
	_, deleted := client.Delete(ctx, holdLastKey)
	return r, errors.Join(err, deleted)
}

func (b *bench) fillHold(ctx context.Context, session *drivers.EtcdSession, keys int, lease clientv3.LeaseID) error {
	return shareKeys(holdClients, keys, func(i int) string { return fmt.Sprintf("%s%08d", holdPrefix, i) }, func(n int, batch []string) error {
		var puts []clientv3.Op
		for _, key := range batch {
			puts = append(puts, clientv3.OpPut(key, string(b.value), clientv3.WithLease(lease)))
		}
		for puts := range slices.Chunk(puts, max(1, holdTxnBytes/(1+len(b.value)))) {
			if _, err := session.Of(n).Txn(ctx).Then(puts...).Commit(); err != nil {
				return err
			}
		}
		return nil
	})
}
