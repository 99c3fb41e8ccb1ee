package etcd

import (
	"net"

	"github.com/kvorum/kvorum/libs/svc"
)

// Behind a NATS hub, the store sees every request as made by the user of the hub's link, and
// ignores tokens. So the gateway cannot tell its clients apart, and its listener must keep
// strangers out.

// checkHub rejects settings that would give strangers the permissions of the hub's link, or send the gateway's key to the hub.
func (c *Config) checkHub() error {
	if err := c.Hub.Check(); err != nil {
		return svc.Usagef("%v", err)
	}
	host, _, _ := net.SplitHostPort(c.Listen)
	switch {
	case !c.Hub.OnHub():
		return nil
	case c.Key != "" || c.Node != nil:
		return svc.Usagef("--secret-file is for a connection to the nodes, and must not be sent to a NATS hub: remove it, or --creds and --subject-prefix")
	case !c.ClientCertAuth && host != "localhost" && !net.ParseIP(host).IsLoopback():
		return svc.Usagef("behind a NATS hub, every etcd client acts as the user of the hub's link: listen on loopback, or use --client-cert-auth")
	}
	return nil
}
