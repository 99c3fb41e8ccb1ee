// Package probe has the requests by which the fault tests and the benchmark judge a slow cluster, for
// Kvorum's Go client and for etcd's.
package probe

import (
	"context"
	"time"
)

// LeaseTTL is the time to live of all leases.
const LeaseTTL = 10 * time.Second

// Client is Native or Etcd.
type Client interface {
	Put(ctx context.Context, key, value string) error
	// Get is a linearizable read. A missing key is an error.
	Get(ctx context.Context, key string) error
	// Watch returns when the watch is in place. It then reports each new value of the key until ctx ends.
	Watch(ctx context.Context, key string, event func(value string)) error
	// Lease grants a lease, and returns when it has been renewed once. The library then renews it until
	// ctx ends. The channel is closed when the library gives the lease up.
	Lease(ctx context.Context) (lost <-chan struct{}, err error)
}
