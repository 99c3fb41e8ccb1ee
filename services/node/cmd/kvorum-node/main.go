// Command kvorum-node runs a storage node, with the gateway for etcd's clients in its process
// where that is wanted.
package main

import (
	"context"
	"runtime/debug"

	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/services/etcd"
	"github.com/kvorum/kvorum/services/node"
)

func main() { svc.Main("kvorum-node", node.Gateway(gateway).Main) }

// gateway has as much memory as in a process of its own, unless somebody has set a limit.
func gateway(ctx context.Context, h node.Host) error {
	if debug.SetMemoryLimit(-1) == svc.MemoryLimitBytes {
		debug.SetMemoryLimit(2 * svc.MemoryLimitBytes)
	}
	return etcd.Run(ctx, etcd.Config{
		Node: h, Gone: h.Gone, Key: h.Token, Listen: h.Listen, Advertise: h.Advertise, Certs: h.Certs, Logger: h.Logger,
		AllowPlain: h.AllowPlain, ClientCertAuth: h.ClientCertAuth,
		ProgressBeforeCompaction: h.ProgressBeforeCompaction,
	})
}
