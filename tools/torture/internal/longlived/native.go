package longlived

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Native uses Kvorum's Go client.
func Native(c *client.Client) Client { return native{c} }

type native struct{ c *client.Client }

func (n native) commit(ctx context.Context, version int64, changes []change) (bool, error) {
	var ops []client.Op
	for _, c := range changes {
		if c.value == nil {
			ops = append(ops, client.Delete(c.key))
		} else {
			ops = append(ops, client.Put(c.key, c.value))
		}
	}
	res, err := n.c.Txn().If(client.Version(changes[0].key).Equal(version)).Then(ops...).Commit(ctx)
	return err == nil && res.Succeeded, err
}

func (n native) list(ctx context.Context, prefix string) ([]*kvpb.KeyValue, int64, error) {
	res, err := n.c.Range(ctx, client.Prefix(prefix))
	if err != nil {
		return nil, 0, err
	}
	var kvs []*kvpb.KeyValue
	for _, kv := range res.KVs {
		kvs = append(kvs, kv.Proto())
	}
	return kvs, res.Revision, nil
}

func (n native) watch(ctx context.Context, prefix string, from int64, deliver func([]*kvpb.KeyValue) error) error {
	w, err := n.c.Watch(ctx, client.Prefix(prefix), client.From(from))
	if err != nil {
		return err
	}
	defer w.Close()
	for {
		r, err := w.Next(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, client.ErrCompacted):
			return err
		case err != nil:
			return violationf("the watch ended with %s: %v", api.KindOf(err), err)
		}
		var kvs []*kvpb.KeyValue
		for _, e := range r.Events {
			kvs = append(kvs, e.KV.Proto())
		}
		if err := deliver(kvs); err != nil {
			return err
		}
	}
}

func (n native) newMutex(ctx context.Context, name string) (mutex, error) {
	s, err := n.c.NewSession(ctx, client.SessionTTL(sessionTTL))
	if err != nil {
		return nil, err
	}
	return nativeMutex{client.NewMutex(s, name), n.c, s}, nil
}

type nativeMutex struct {
	*client.Mutex
	c       *client.Client
	session *client.Session
}

func (m nativeMutex) lock(ctx context.Context) error {
	_, err := m.Lock(ctx)
	return err
}

func (m nativeMutex) putIfHeld(ctx context.Context, c change) error {
	_, err := m.c.Txn().If(m.Held()).Then(client.Put(c.key, c.value)).Commit(ctx)
	return err
}

func (m nativeMutex) close() {
	ctx, cancel := context.WithTimeout(context.Background(), sessionTTL)
	defer cancel()
	_ = m.session.Close(ctx) // otherwise the lease expires
}
