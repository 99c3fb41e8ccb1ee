package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/internal/core/bus"
	"github.com/kvorum/kvorum/internal/natsbus"
)

// clientTLS returns the TLS configuration of the client listeners, and routeTLS that of the routes between nodes on both buses.
// Both return nil without TLS.
func (o *Options) clientTLS() (*tls.Config, error) {
	if o.Certs == nil {
		return nil, nil
	}
	if o.ClientCertAuth {
		return o.Certs.MutualConfig()
	}
	return o.Certs.ServerConfig()
}

func (o *Options) routeTLS() (*tls.Config, error) {
	if o.Certs == nil {
		return nil, nil
	}
	return o.Certs.NodeConfig()
}

// StartPeers starts the peer bus, which delivers Raft's messages to h.
func (v *View) StartPeers(ctx context.Context, h bus.Handler) (*Peers, error) {
	o, name := &v.Options, v.Name
	if !v.Admitted { // server names must be unique, and a member may have this name
		name += "-" + HexID(v.NodeID)
	}
	routeTLS, err := o.routeTLS()
	if err != nil {
		return nil, err
	}
	b, err := natsbus.StartPeer(ctx, natsbus.PeerConfig{
		NodeID: v.NodeID, ClusterID: v.ClusterID, Name: name,
		Listen: o.PeerListen, Peers: v.PeerAddresses(), Secret: o.Secret, SecondarySecret: o.SecondarySecret, Logger: o.Log, RouteTLS: routeTLS,
		ElectionTimeout: o.Timing.Election(), Cluster: v,
	}, h)
	if err != nil {
		return nil, fmt.Errorf("starting the peer bus: %w", err)
	}
	return &Peers{PeerBus: b, view: v}, nil
}

// StartClients starts the client bus, which authenticates connections with login.
func (v *View) StartClients(login func(natsbus.Credentials) (natsbus.Client, error)) (*natsbus.ClientBus, error) {
	o := &v.Options
	clientTLS, clientErr := o.clientTLS()
	routeTLS, routeErr := o.routeTLS()
	if err := cmp.Or(clientErr, routeErr); err != nil {
		return nil, err
	}
	b, err := natsbus.StartClient(natsbus.ClientConfig{
		Name: o.Name, Listen: o.Listen, Doors: o.Doors, RouteListen: o.RouteListen, Routes: v.Routes(),
		ClusterName: v.Token, Secret: o.Secret, SecondarySecret: o.SecondarySecret, Logger: o.Log, Login: login,
		TLS: clientTLS, AllowPlain: o.AllowPlain, RouteTLS: routeTLS, MaxSubscriptions: o.MaxSubscriptions, InboxPrefixes: o.InboxPrefixes,
		MaxRequestBytes: o.MaxRequestBytes, ElectionTimeout: o.Timing.Election(), Cluster: v,
		AllowAnonymous: o.AllowAnonymous || o.ClientCertAuth, // a login cannot see that the WebSocket port has verified a certificate
	})
	if err != nil {
		return nil, fmt.Errorf("starting the client bus: %w", err)
	}
	return b, nil
}

// CheckDuplicate fails if another process runs as this member, with the same name or a copy of its data. Each process would get
// the other's messages, and the member would acknowledge log entries that only one of the two processes has. It looks
// at the member's known addresses, and at the one that the cluster has reported, which may be empty.
func (v *View) CheckDuplicate(ctx context.Context, reported string) error {
	me := v.PeerAddresses()[v.NodeID]
	routeTLS, err := v.Options.routeTLS()
	if err != nil {
		return err
	}
	as := natsbus.PeerConfig{Name: v.Name, ClusterID: v.ClusterID, Secret: v.Options.Secret, RouteTLS: routeTLS, Cluster: v}
	for _, address := range slices.Compact([]string{reported, me.Address, me.Also}) {
		ctx, cancel := context.WithTimeout(ctx, v.Options.Timing.PeerCall()) // after a move, the old address may not answer
		found := address != "" && natsbus.Twin(ctx, as, address)
		cancel()
		if found {
			return fmt.Errorf("another process is running as %s, at %s: stop it first, or start this one with another --name and an empty --data-dir", v.Name, address)
		}
	}
	return nil
}
