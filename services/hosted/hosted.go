// Package hosted connects a node to the services that run in its process. The services do not import
// each other.
package hosted

import (
	"context"

	"github.com/kvorum/kvorum/services/etcd"
	"github.com/kvorum/kvorum/services/natskv"
	"github.com/kvorum/kvorum/services/node"
)

// KeyValue returns the NATS KeyValue API for one node.
func KeyValue() *node.KeyValue {
	metrics := natskv.NewMetrics()
	return &node.KeyValue{Metrics: metrics, Start: func(ctx context.Context, h node.KeyValueHost) (func(), error) {
		return natskv.Start(ctx, natskv.Config{Node: h, Name: h.Name, Bus: h.Bus, Domain: h.Domain, Metrics: metrics, Logger: h.Logger})
	}}
}

// Gateway runs the etcd gateway in a node's process. It has the type node.Gateway.
func Gateway(ctx context.Context, h node.Host) error {
	return etcd.Run(ctx, etcd.Config{
		Node: h, Gone: h.Gone, Key: h.Token, Listen: h.Listen, Advertise: h.Advertise, Certs: h.Certs, Logger: h.Logger,
		AllowPlain: h.AllowPlain, ClientCertAuth: h.ClientCertAuth, AllowAnonymous: h.AllowAnonymous,
		ProgressBeforeCompaction: h.ProgressBeforeCompaction, ProgressInterval: h.ProgressInterval,
		MaxRequestBytes: h.MaxRequestBytes, Monitor: h.Monitor, ElectionTimeout: h.ElectionTimeout, Partitioned: h.Partitioned,
	})
}
