package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Etcd probes with etcd's Go client.
func Etcd(c *clientv3.Client) Client { return etcd{c} }

type etcd struct{ c *clientv3.Client }

func (e etcd) Put(ctx context.Context, key, value string) error {
	_, err := e.c.Put(ctx, key, value)
	return err
}

func (e etcd) Get(ctx context.Context, key string) error {
	response, err := e.c.Get(ctx, key)
	if err == nil && len(response.Kvs) == 0 {
		return fmt.Errorf("%s is missing", key)
	}
	return err
}

func (e etcd) Watch(ctx context.Context, key string, event func(string)) error {
	responses := e.c.Watch(ctx, key, clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created || first.Canceled {
		return cmp.Or(first.Err(), errors.New("the watch was not created"))
	}
	go func() {
		for response := range responses {
			for _, change := range response.Events {
				event(string(change.Kv.Value))
			}
		}
	}()
	return nil
}

func (e etcd) Lease(ctx context.Context) (<-chan struct{}, error) {
	lease, err := e.c.Grant(ctx, int64(LeaseTTL.Seconds()))
	if err != nil {
		return nil, err
	}
	renewals, err := e.c.KeepAlive(ctx, lease.ID)
	if err != nil {
		return nil, err
	}
	if <-renewals == nil {
		return nil, errors.New("the lease was not renewed")
	}
	lost := make(chan struct{})
	go func() {
		defer close(lost)
		for range renewals {
		}
	}()
	return lost, nil
}
