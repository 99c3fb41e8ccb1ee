package node

import (
	"net"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/libs/natsbus"
)

// listenerFlags defines the flags of the WebSocket and leaf node listeners.
func listenerFlags(fs *pflag.FlagSet, listeners *natsbus.Doors) (origins *string) {
	fs.StringVar(&listeners.Websocket, "websocket-listen", "", "address for browsers, which connect with websockets; empty: none. With a certificate, they need TLS")
	origins = fs.String("websocket-origins", "", "the sites whose pages may use the websockets: https://HOST[:PORT],... (default: only a page from the address of the websockets itself)")
	fs.StringVar(&listeners.Leaf, "leaf-listen", "", "address for the NATS servers of other sites, which connect as leaf nodes; empty: none. With a certificate, they need TLS")
	fs.IntVar(&listeners.LeafMaxPayload, "leaf-max-payload-bytes", natsbus.DefaultLeafMaxPayload, "the smallest max_payload of the NATS servers behind --leaf-listen: a larger reply or event would close their link, so none is sent")
	return origins
}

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
