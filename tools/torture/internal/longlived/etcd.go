package longlived

import (
	"context"
	"crypto/tls"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Etcd connects etcd's Go client, until ctx ends. Without a user, the certificate authenticates it.
func Etcd(ctx context.Context, endpoints []string, config *tls.Config, user, password string) (Client, error) {
	c, err := clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: endpoints, TLS: config, Username: user, Password: password,
		DialTimeout: time.Minute, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 5 * time.Second, Logger: zap.NewNop(),
	})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	return etcd{c}, nil
}

type etcd struct{ c *clientv3.Client }

func fromEtcd(kv *mvccpb.KeyValue) *kvpb.KeyValue {
	return &kvpb.KeyValue{Key: kv.Key, Value: kv.Value, Version: kv.Version}
}

func (e etcd) commit(ctx context.Context, version int64, changes []change) (bool, error) {
	var ops []clientv3.Op
	for _, c := range changes {
		if c.value == nil {
			ops = append(ops, clientv3.OpDelete(c.key))
		} else {
			ops = append(ops, clientv3.OpPut(c.key, string(c.value)))
		}
	}
	res, err := e.c.Txn(ctx).If(clientv3.Compare(clientv3.Version(changes[0].key), "=", version)).Then(ops...).Commit()
	return err == nil && res.Succeeded, err
}

func (e etcd) list(ctx context.Context, prefix string) ([]*kvpb.KeyValue, int64, error) {
	res, err := e.c.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, 0, err
	}
	var kvs []*kvpb.KeyValue
	for _, kv := range res.Kvs {
		kvs = append(kvs, fromEtcd(kv))
	}
	return kvs, res.Header.Revision, nil
}

func (e etcd) watch(ctx context.Context, prefix string, from int64, deliver func([]*kvpb.KeyValue) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for r := range e.c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(from)) {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case r.CompactRevision != 0:
			return r.Err()
		case r.Err() != nil:
			return violationf("the watch ended: %v", r.Err())
		case len(r.Events) == 0:
			return violationf("a progress response that was not requested")
		}
		var kvs []*kvpb.KeyValue
		for i, event := range r.Events {
			kvs = append(kvs, fromEtcd(event.Kv))
			if i+1 < len(r.Events) && r.Events[i+1].Kv.ModRevision == event.Kv.ModRevision {
				continue
			}
			if err := deliver(kvs); err != nil {
				return err
			}
			kvs = nil
		}
	}
	if ctx.Err() == nil {
		return violationf("the watch ended without an error")
	}
	return ctx.Err()
}

func (e etcd) newMutex(ctx context.Context, name string) (mutex, error) {
	s, err := concurrency.NewSession(e.c, concurrency.WithTTL(int(sessionTTL.Seconds())), concurrency.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	return etcdMutex{concurrency.NewMutex(s, name), s}, nil
}

type etcdMutex struct {
	*concurrency.Mutex
	session *concurrency.Session
}

func (m etcdMutex) lock(ctx context.Context) error { return m.Lock(ctx) }

func (m etcdMutex) putIfHeld(ctx context.Context, c change) error {
	_, err := m.session.Client().Txn(ctx).If(m.IsOwner()).Then(clientv3.OpPut(c.key, string(c.value))).Commit()
	return err
}

// close lets the lease expire.
func (m etcdMutex) close() { m.session.Orphan() }
