package node

import (
	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/svc"
)

// listenerFlags defines the flags of the WebSocket and leaf node listeners.
func listenerFlags(fs *pflag.FlagSet, listeners *natsbus.Doors) (origins *string) {
	fs.StringVar(&listeners.Websocket, "websocket-listen", "", "address for WebSocket clients, such as browsers; empty: disabled. Requires TLS if a certificate is set")
	origins = fs.String("websocket-origins", "", "origins of the web pages that may open WebSocket connections: https://HOST[:PORT],... (default: none)")
	fs.StringVar(&listeners.Leaf, "leaf-listen", "", "address for leaf node connections from other NATS servers; empty: disabled. Requires TLS if a certificate is set")
	fs.IntVar(&listeners.LeafMaxPayload, "leaf-max-payload-bytes", natsbus.DefaultLeafMaxPayload, "smallest max_payload of the NATS servers behind --leaf-listen; larger replies and events are not sent, because they would close the link")
	fs.BoolVar(&listeners.LeafOldServers, "leaf-old-servers", false, "let NATS servers older than 2.15 connect to --leaf-listen; all servers then log a harmless error when they connect")
	return origins
}

// findExposed returns the client listeners that are not bound to a loopback address and require no client certificate, each
// as "PROTOCOL ADDRESS".
func (c *Config) findExposed() (exposed []string) {
	if c.ClientCertAuth {
		return nil
	}
	for _, l := range []struct{ protocol, address string }{
		{"nats", c.Listen}, {"websocket", c.Doors.Websocket}, {"leaf", c.Doors.Leaf}, {"etcd", c.EtcdListen},
	} {
		if l.address != "" && !svc.IsLoopback(l.address) {
			exposed = append(exposed, l.protocol+" "+l.address)
		}
	}
	return exposed
}
