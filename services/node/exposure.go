package node

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// exposedListeners returns the client listeners beyond loopback that require no certificate, each
// as "PROTOCOL ADDRESS".
func (c *Config) exposedListeners() (exposed []string) {
	if c.ClientCertAuth {
		return nil
	}
	for _, l := range []struct{ protocol, address string }{
		{"nats", c.Listen}, {"websocket", c.Doors.Websocket}, {"leaf", c.Doors.Leaf}, {"etcd", c.EtcdListen},
	} {
		host, _, err := net.SplitHostPort(l.address)
		if err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback() {
			exposed = append(exposed, l.protocol+" "+l.address)
		}
	}
	return exposed
}

// allowsAnonymous reports whether users are disabled. A node that is catching up cannot know.
func (n *Node) allowsAnonymous() bool { return n.published().Judge == nil && !n.behind.Load() }

// openListeners returns the listeners beyond loopback that accept anonymous writes: this node's,
// and those of the gateways connected to it.
func (n *Node) openListeners() []string {
	if !n.allowsAnonymous() {
		return nil
	}
	open := n.cfg.exposedListeners()
	for _, address := range n.clients.OpenGateways() {
		open = append(open, "gateway "+address)
	}
	return open
}

// warnIfOpen logs this node's open listeners once it is ready, and again whenever users are
// disabled, until ctx ends.
func (n *Node) warnIfOpen(ctx context.Context) {
	exposed := strings.Join(n.cfg.exposedListeners(), ", ")
	for warned := false; exposed != ""; {
		if n.readiness() == nil {
			open := n.allowsAnonymous()
			if open && !warned {
				n.log.Warn("anonymous clients can read and write every key: "+api.OpenListenerAdvice, "listeners", exposed)
			}
			warned = open
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}
