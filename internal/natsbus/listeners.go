package natsbus

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
)

// Doors are the optional WebSocket and leaf node listeners of the client bus. Their clients
// authenticate like all others and have the same rights. If the client port has TLS, they require it.
type Doors struct {
	// Websocket is the host:port at which browsers connect. If it is empty, there is no WebSocket listener.
	Websocket string
	// Origins lists the origins of the web pages that may connect, such as https://app.example.com. The listener's own address,
	// also on loopback, is always allowed. Clients other than browsers need no origin.
	Origins []string
	// Leaf is the host:port at which the NATS servers of other sites connect as leaf nodes. If it is empty, there is no such
	// listener. A leaf node logs in like a client, and all of its own clients have the permissions of that user.
	Leaf string
	// LeafMaxPayload is the smallest max_payload of the servers that connect to Leaf; 0 means DefaultLeafMaxPayload. The smallest
	// value of all nodes applies to the whole cluster.
	LeafMaxPayload int
	// LeafOldServers lets nats-server before 2.15 connect to Leaf. All leaf nodes then log a
	// harmless error when they connect.
	LeafOldServers bool
}

// leafPlaceholder is the address that the leaf port advertises for nats-server before 2.15, which refuses a leaf port that
// advertises no address. It is not a valid URL, so leaf nodes log it and never dial it. A real address could lead them to another
// store: in a restored copy, for example, to the original store.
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

// onlyLocalPages reports whether there are Origins, and all of them are on the browser's own machine.
func (d *Doors) onlyLocalPages() bool {
	return len(d.Origins) > 0 && !slices.ContainsFunc(d.Origins, func(origin string) bool {
		u, err := url.Parse(origin)
		return err != nil || (!strings.HasSuffix("."+u.Hostname(), ".localhost") && !net.ParseIP(u.Hostname()).IsLoopback())
	})
}

// check validates the settings, and fails if a listener cannot be opened. The NATS server would only log such a failure.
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
		opts.Websocket = server.WebsocketOpts{Host: host, Port: port, TLSConfig: c, NoTLS: c == nil, AllowedOrigins: d.allowedOrigins(host, port)}
	}
	if d.Leaf != "" {
		host, port, err := embedded.SplitListen(d.Leaf)
		if err != nil {
			return err
		}
		opts.LeafNode = server.LeafNodeOpts{
			Host: host, Port: port, TLSConfig: c, NoAdvertise: true, IsolateLeafnodeInterest: true,
			// This deadline is the server's only bound on the data that is queued for a leaf node.
			WriteDeadline: ClientWriteDeadline, WriteTimeout: server.WriteTimeoutPolicyClose,
		}
		if d.LeafOldServers {
			opts.LeafNode.NoAdvertise, opts.LeafNode.Advertise = false, leafPlaceholder
		}
	}
	return nil
}

// allowedOrigins returns Origins and the listener's own addresses, which some WebSocket libraries send, and which serve no pages.
// The result is never empty, because the server would then allow every origin. The server's SameOrigin is no substitute: it admits
// a page whose own name resolves to the listener's address (DNS rebinding).
func (d *Doors) allowedOrigins(listenHost string, port int) []string {
	origins, hosts := slices.Clone(d.Origins), []string{"localhost", "127.0.0.1", "::1"}
	if listenHost != "" && !net.ParseIP(listenHost).IsUnspecified() {
		hosts = append(hosts, listenHost)
	} else {
		machine, _ := net.InterfaceAddrs() // without the list, those origins need --websocket-origins
		for _, a := range machine {
			if n, ok := a.(*net.IPNet); ok {
				hosts = append(hosts, n.IP.String())
			}
		}
	}
	for _, host := range hosts {
		address := net.JoinHostPort(host, strconv.Itoa(max(port, 0))) // a random port is negative, and matches no origin
		origins = append(origins, "http://"+address, "https://"+address)
	}
	return origins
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
