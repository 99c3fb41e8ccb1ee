package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	holdPrefix  = "/hold/"
	holdClients = 8
)

// holdRows measure how long one command that touches very many keys holds up the writes of
// others: the end of a lease, and the deletion of a range.
func holdRows(keys int) (rows []row) {
	for _, of := range []string{"lease", "range"} {
		rows = append(rows, row{name: "hold-" + of, needs: asKubernetes, run: func(ctx context.Context, b *bench, s system) (result, error) {
			return b.hold(ctx, s, keys, of == "lease")
		}})
	}
	return rows
}

func (b *bench) hold(ctx context.Context, s system, keys int, leased bool) (r result, err error) {
	opened, err := s.open(ctx, holdClients, everywhere)
	if err != nil {
		return r, err
	}
	defer opened.close()
	session := opened.(*etcdSession)
	client, lease := session.of(0), clientv3.NoLease
	if leased {
		granted, err := client.Grant(ctx, leaseTTLSeconds)
		if err != nil {
			return r, err
		}
		lease = granted.ID
	}
	if err := b.fillHold(ctx, session, keys, lease); err != nil {
		return r, err
	}
	w, err := b.startWriters(ctx, s, everywhere)
	if err != nil {
		return r, err
	}
	defer w.stop()
	began := time.Now()
	if leased {
		_, err = client.Revoke(ctx, lease)
	} else {
		_, err = client.Delete(ctx, holdPrefix, clientv3.WithPrefix())
	}
	if err != nil && !errors.Is(err, rpctypes.ErrTimeout) { // etcd answers after 7 s, and goes on
		return r, err
	}
	r = w.since(ctx, began)
	left, err := client.Get(ctx, holdPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err == nil && left.Count > 0 {
		err = fmt.Errorf("%d keys are left", left.Count)
	}
	return r, err
}

func (b *bench) fillHold(ctx context.Context, session *etcdSession, keys int, lease clientv3.LeaseID) error {
	return shareKeys(holdClients, keys, func(i int) string { return fmt.Sprintf("%s%08d", holdPrefix, i) }, func(n int, batch []string) error {
		var puts []clientv3.Op
		for _, key := range batch {
			puts = append(puts, clientv3.OpPut(key, string(b.value), clientv3.WithLease(lease)))
		}
		_, err := session.of(n).Txn(ctx).Then(puts...).Commit()
		return err
	})
}
