// Command kvorum-node runs a storage node, with the gateway for etcd's clients and the NATS
// KeyValue API in its process where they are wanted.
package main

import (
	"context"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/hosted"
	"github.com/kvorum/kvorum/services/node"
)

func main() {
	svc.Main("kvorum-node", node.Hosted{Etcd: gateway, KeyValue: hosted.KeyValue()}.Main)
}

// gateway has as much memory as in a process of its own, unless somebody has set a limit.
func gateway(ctx context.Context, h node.Host) error {
	svc.SetMemoryLimit(2 * svc.MemoryLimitBytes)
	return hosted.Gateway(ctx, h)
}
