package probe

import (
	"context"

	"github.com/kvorum/kvorum/libs/client"
)

// Native probes with Kvorum's Go client.
func Native(c *client.Client) Client { return native{c} }

type native struct{ c *client.Client }

func (n native) Put(ctx context.Context, key, value string) error {
	_, err := n.c.Put(ctx, key, []byte(value))
	return err
}

func (n native) Get(ctx context.Context, key string) error {
	_, err := n.c.Get(ctx, key)
	return err
}

func (n native) Watch(ctx context.Context, key string, event func(string)) error {
	watch, err := n.c.Watch(ctx, client.Key(key))
	if err != nil {
		return err
	}
	go func() {
		for revision, err := range watch.Revisions() {
			if err != nil {
				return // the caller misses the events
			}
			event(string(revision.Events[0].KV.Value))
		}
	}()
	return nil
}

func (n native) Lease(ctx context.Context) (<-chan struct{}, error) {
	session, err := n.c.NewSession(ctx, client.SessionTTL(LeaseTTL))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = session.Close(ctx) }) // stops the renewals, so the lease expires
	leases, err := n.c.KeepAlive(ctx, session.Lease())
	if err != nil {
		return nil, err
	}
	return session.Done(), leases[0].Err
}
