package natsbus

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/url"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/natsbus/internal/leafs"
)

// Doors are the optional WebSocket and leaf node listeners of the client bus. Their clients
// authenticate like all others and have the same rights. If the client port has TLS, they require it.
type Doors struct {
	// Websocket is where browsers connect, host:port; empty: nowhere.
	Websocket string
	// Origins are those of the pages that may do so, such as https://app.example.com. If
	// there are none, a page must come from the host and port of the websocket itself.
	// Programs that are no browsers say no origin, and need none.
	Origins []string
	// Leaf is where NATS servers of other sites connect as leaf nodes, host:port; empty:
	// nowhere. A leaf node is a client with many subscribers: all of its own clients have the
	// rights of the user as whom it logs in.
	Leaf string
	// LeafMaxPayload is the smallest max_payload of the servers behind Leaf; 0 is
	// DefaultLeafMaxPayload. The smallest of all nodes counts for the whole cluster.
	LeafMaxPayload int
	// LeafOldServers lets nats-server before 2.15 connect to Leaf. All leaf nodes then log a
	// harmless error when they connect.
	LeafOldServers bool
}

// leafPlaceholder is advertised for nats-server before 2.15, which refuses a leaf port that advertises
// no address. It is not a valid URL, so leaf nodes log it and never dial it. A real address could lead
// them to another store, such as the origin of a restored copy.
const leafPlaceholder = "ignore this error - Kvorum advertises no address:0"

// CheckOrigins validates Origins.
func (d *Doors) CheckOrigins() error {
	for _, origin := range d.Origins {
		u, err := url.Parse(origin)
		if err != nil || (u.Scheme != "https" && u.Scheme != "http") || u.Host == "" || u.Path != "" || u.RawQuery != "" {
			return fmt.Errorf("invalid origin %q: want a scheme and host, such as https://app.example.com", origin)
		}
	}
	if len(d.Origins) > 0 && d.Websocket == "" {
		return fmt.Errorf("WebSocket origins are set, but there is no WebSocket listener")
	}
	return nil
}

// check reports a listener that cannot be opened, which the server would only log.
func (d *Doors) check() error {
	if err := cmp.Or(d.CheckOrigins(), d.CheckLeafMaxPayload()); err != nil {
		return err
	}
	for what, listen := range map[string]string{"websockets": d.Websocket, "leaf nodes": d.Leaf} {
		if listen == "" {
			continue
		}
		if _, _, err := embedded.SplitListen(listen); err != nil {
			return err
		}
		if err := embedded.CheckFree(what, listen); err != nil {
			return err
		}
	}
	return nil
}

// open adds the listeners to the options of a server.
func (d *Doors) open(opts *server.Options, c *tls.Config) error {
	if d.Websocket != "" {
		host, port, err := embedded.SplitListen(d.Websocket)
		if err != nil {
			return err
		}
		opts.Websocket = server.WebsocketOpts{
			Host: host, Port: port, TLSConfig: c, NoTLS: c == nil,
			SameOrigin: len(d.Origins) == 0, AllowedOrigins: d.Origins,
		}
	}
	if d.Leaf != "" {
		host, port, err := embedded.SplitListen(d.Leaf)
		if err != nil {
			return err
		}
		opts.LeafNode = server.LeafNodeOpts{
			Host: host, Port: port, TLSConfig: c, NoAdvertise: true, IsolateLeafnodeInterest: true,
			// The server bounds what waits for a leaf node by nothing but this time.
			WriteDeadline: ClientWriteDeadline, WriteTimeout: server.WriteTimeoutPolicyClose,
		}
		if d.LeafOldServers {
			opts.LeafNode.NoAdvertise, opts.LeafNode.Advertise = false, leafPlaceholder
		}
	}
	return nil
}

// WebsocketURL is where browsers connect, ws://host:port or wss://host:port.
func (b *ClientBus) WebsocketURL() string { return b.server.NATS.WebsocketURL() }

// CheckLeafMaxPayload validates LeafMaxPayload.
func (d *Doors) CheckLeafMaxPayload() error {
	if d.LeafMaxPayload != 0 && d.LeafMaxPayload < leafs.PayloadStep {
		return fmt.Errorf("%d bytes is too small: want at least 64KiB", d.LeafMaxPayload)
	}
	return nil
}
