package etcd

import "github.com/kvorum/kvorum/internal/svc"

// A gateway can connect to a NATS hub: an external NATS server that is linked to the cluster by a leaf node connection. The store
// then sees every request as made by the user of that link, and ignores tokens. So the gateway cannot tell its clients apart, and
// its listener must keep strangers out.

// checkHub validates the settings for connecting through an external NATS server (a hub). It rejects settings that would give
// strangers the permissions of the hub's link to the cluster, or would send the gateway's key to the hub.
func (c *Config) checkHub() error {
	if err := c.Hub.Check(); err != nil {
		return svc.Usagef("%v", err)
	}
	switch {
	case !c.Hub.OnHub():
		return nil
	case c.Key != "" || c.Node != nil:
		return svc.Usagef("--secret-file is for a connection to the nodes, and must not be sent to a NATS hub: remove it, or --creds and --subject-prefix")
	case c.exposed():
		return svc.Usagef("behind a NATS hub, every etcd client acts as the user of the hub's link: listen on loopback, or use --client-cert-auth")
	}
	return nil
}
