package transport

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A client first requests the member list when it has been connected for askAfter, so that short-lived programs never request it.
// It then repeats the request at the interval askEvery. Jitter shortens both delays by up to half. A client can no longer find
// the cluster if all nodes that it knows are replaced between two requests. A reply costs the nodes about 0.2 ms.
const (
	askAfter       = 2 * time.Second
	askEvery       = 10 * time.Second
	membersTimeout = 5 * time.Second
)

// To verify that a server belongs to the cluster, the client sends it up to this many probes, and waits probeTimeout for each.
const (
	probes       = 5
	probeTimeout = 200 * time.Millisecond
)

// rarest caps the backoff for probing a member's address that could not be reached. The address is probed again after the client
// has received at most this many member lists.
const rarest = 64

// pool is the servers that a connection may move to: the configured ones, followed by the members' advertised
// addresses. An address is added only after a background probe has reached it, because nats.go blocks for two
// seconds on each address that does not answer.
type pool struct {
	c       *Conn
	given   []*url.URL // the configured servers, in the order in which they are tried; all have credentials, or none
	found   map[string]*discoveredServer
	extends bool // the pool has, or once had, more than the configured servers
}

// discoveredServer is what is known of a member's server.
type discoveredServer struct {
	asked   int // how many member lists have contained the server's address
	reached bool
}

// follow keeps the connection's server pool up to date with the cluster's members, until the client is closed.
func (c *Conn) follow() {
	p := &pool{c: c}
	for _, s := range c.nc.ServerPool() {
		p.given = append(p.given, s.URL)
	}
	for pause := askAfter; ; {
		link := c.Current()
		select {
		case <-c.Closed():
			return
		case <-link.Done():
			pause = askAfter
		case <-time.After(Jittered(pause)):
			if c.nc.IsConnected() {
				pause = askEvery
				p.learn(c.askMembers())
			}
		}
	}
}

// askMembers returns the connected node's member list, or nil if it does not answer.
func (c *Conn) askMembers() []*kvpb.Member {
	m := &nats.Msg{Subject: api.SubjectStatus, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}}
	ctx, cancel := context.WithTimeout(context.Background(), membersTimeout)
	label(m, membersTimeout, c.senderOf(m))
	reply, err := c.exchange(ctx, cancel, m)
	if err != nil || api.ParseError(reply.Header, reply.Data) != nil {
		return nil
	}
	var status kvpb.StatusResponse
	if proto.Unmarshal(reply.Data, &status) != nil {
		return nil
	}
	return status.GetMembers()
}

// learn updates the pool from a member list. It probes new addresses, and retries unreachable ones with exponential backoff.
func (p *pool) learn(members []*kvpb.Member) {
	if members == nil || len(p.c.nc.DiscoveredServers()) > 0 {
		return // the servers advertise each other, and nats.go maintains the pool itself
	}
	node, cluster := p.connectedNode(members)
	if node == nil {
		return // connected to a NATS hub or leaf node, whose credentials are not for the members
	}
	before, tries, reached := p.found, 0, make(chan *discoveredServer)
	p.found = map[string]*discoveredServer{}
	for _, m := range members {
		u := url.URL{Scheme: node.Scheme, User: node.User, Host: m.GetClientAddress()}
		if u.Host == "" || m.GetStandby() || slices.ContainsFunc(p.given, func(g *url.URL) bool { return g.Host == u.Host }) {
			continue
		}
		at := u.String()
		f := cmp.Or(before[at], &discoveredServer{})
		p.found[at] = f
		f.asked++
		if again := f.asked&(f.asked-1) == 0 || f.asked%rarest == 0; f.reached || !again {
			continue
		}
		tries++
		go func() {
			if p.reaches(at, cluster) {
				reached <- f
			} else {
				reached <- nil
			}
		}()
	}
	p.set()
	for range tries {
		if f := <-reached; f != nil {
			f.reached = true
			p.set()
		}
	}
}

// connectedNode returns the URL in use and the name of its server's NATS cluster. It returns nil if that server is not one of the
// members. A server of a NATS hub may have the same name as a member, and then be mistaken for it. That is harmless: the method
// reaches checks the cluster name, and the members do not have the hub's cluster name.
func (p *pool) connectedNode(members []*kvpb.Member) (node *url.URL, cluster string) {
	nc := p.c.nc
	id := nc.ConnectedServerId()
	name, address, cluster := nc.ConnectedServerName(), nc.ConnectedAddr(), nc.ConnectedClusterName()
	member := slices.ContainsFunc(members, func(m *kvpb.Member) bool { return m.GetName() == name || m.GetClientAddress() == address })
	node, err := url.Parse(nc.ConnectedUrl())
	if err != nil || !member || cluster == "" || nc.ConnectedServerId() != id {
		return nil, ""
	}
	return node, cluster
}

// set passes the list of servers to nats.go, in the order in which they are to be tried.
func (p *pool) set() {
	var urls []string
	for _, g := range p.given {
		urls = append(urls, g.String())
	}
	for at, f := range p.found { // in random order, so that not all clients go to the same server
		if f.reached {
			urls = append(urls, at)
		}
	}
	p.extends = p.extends || len(urls) > len(p.given)
	if !p.extends {
		return
	}
	if now := p.c.nc.ConnectedUrl(); now != "" && !slices.Contains(urls, now) {
		urls = append(urls, now) // a removed member's URL; nats.go expects the current server in the pool
	}
	_ = p.c.nc.SetServerPool(urls) // fails only where the connection is closed
}

// reaches reports whether the server at an address is reachable and belongs to this cluster. It publishes a request on that
// server, whose reply must arrive on the main connection. The check is needed because, in another network, the same address can
// belong to another cluster.
func (p *pool) reaches(at, cluster string) bool {
	there, err := p.c.visitCluster(at, cluster)
	if err != nil {
		return false
	}
	defer there.Close()
	// Subscribe only now: the probed server learns of a user's subscriptions on other servers only after the user has logged in
	// there.
	here, err := p.c.nc.SubscribeSync(p.c.nc.NewInbox())
	if err != nil {
		return false
	}
	defer func() { _ = here.Unsubscribe() }() // fails only if the connection is closed
	for range probes {                        // the subscription may take a moment to reach the probed server
		if there.PublishRequest(api.SubjectStatus, here.Subject, nil) != nil {
			return false
		}
		if _, err := here.NextMsg(probeTimeout + p.c.RoundTrip()); err == nil {
			return true
		}
	}
	return false
}

// visit opens a short-lived second connection to an address. It requires TLS if the main connection uses TLS, even if the main
// connection does so only because of the scheme of another address in the server pool.
func (c *Conn) visit(address string) (*nats.Conn, error) { return c.visitCluster(address, "") }

// visitCluster is like visit, but refuses a server that is not in the named NATS cluster: see dialer.cluster.
func (c *Conn) visitCluster(address, cluster string) (*nats.Conn, error) {
	options := append(c.config.options(), shortTimeout, newDialer(c.RoundTrip(), cluster).install)
	secure := func(s nats.Server) bool { return s.URL.Scheme == "tls" || s.URL.Scheme == "wss" }
	if c.nc.TLSRequired() || slices.ContainsFunc(c.nc.ServerPool(), secure) {
		options = append(options, nats.Secure())
	}
	return nats.Connect(escapeCommas(address), options...)
}

// shortTimeout is a nats.Option for an internal connection. It disables reconnects and removes the user's callbacks.
func shortTimeout(o *nats.Options) error {
	o.AllowReconnect, o.RetryOnFailedConnect = false, false
	o.ConnectedCB, o.DisconnectedCB, o.DisconnectedErrCB, o.ReconnectedCB, o.ReconnectErrCB = nil, nil, nil, nil, nil
	o.ClosedCB, o.DiscoveredServersCB, o.LameDuckModeHandler = nil, nil, nil
	o.AsyncErrorCB = func(*nats.Conn, *nats.Subscription, error) {}
	return nil
}
