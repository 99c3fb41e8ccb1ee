package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// dialStagger is how long the first connection waits for an address before it also dials the next one.
const dialStagger = 200 * time.Millisecond

// candidate is an address at which the first connection may be made.
type candidate struct {
	server      int // an index into the list of servers
	address     string
	resolved    bool
	clientFirst bool // with WebSocket or a TLS-first handshake, the server waits for the client, so there is no greeting to wait for
}

// dialed is the outcome of trying a candidate: the addresses of its host name, a connection, or an error.
type dialed struct {
	candidate
	addresses []string
	conn      net.Conn
	greeting  []byte // what has been read from conn
	took      time.Duration
	err       error
}

// connect makes the first connection. It tries each server at most once, and returns the most informative of their errors.
//
// Dials overlap, so that a silent address does not hold up the others. Logins do not: each costs a server a password check. With
// nats.DontRandomize, the caller has chosen the order, so an address is passed over only once it has failed.
func (d *dialer) connect(ctx context.Context, o nats.Options) (*nats.Conn, error) {
	servers := withSchemes(o.Servers)
	if !o.NoRandomize {
		shuffle(servers)
	}
	waiting, err := candidates(servers, o.TLSHandshakeFirst)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failures []error
	results, asked := make(chan dialed), map[int]bool{} // asked has the servers at which a login has failed
	for running := 0; len(waiting)+running > 0; {
		var next <-chan time.Time
		if len(waiting) > 0 {
			go d.try(ctx, waiting[0], results)
			waiting, running = waiting[1:], running+1
			if !o.NoRandomize {
				next = time.After(dialStagger)
			}
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, mostInformative(append(failures, errSilent))
		case r := <-results:
			running--
			for _, address := range slices.Backward(r.addresses) {
				waiting = slices.Insert(waiting, 0, candidate{r.server, address, true, r.clientFirst})
			}
			if r.conn != nil && !asked[r.server] {
				var nc *nats.Conn
				if nc, r.err = d.logIn(ctx, o, servers, &r); r.err == nil {
					return nc, nil
				}
				asked[r.server] = true
				waiting = slices.DeleteFunc(waiting, func(c candidate) bool { return c.server == r.server })
			}
			r.close()
			if r.err != nil {
				failures = append(failures, r.err)
			}
		}
	}
	return nil, mostInformative(failures)
}

// withSchemes gives each server a scheme. As in nats.go, a first server with WebSocket makes that the default.
func withSchemes(servers []string) []string {
	scheme, _, found := strings.Cut(servers[0], "://")
	if !found || (scheme != "ws" && scheme != "wss") {
		scheme = "nats"
	}
	all := slices.Clone(servers)
	for i, server := range all {
		if !strings.Contains(server, "://") {
			all[i] = scheme + "://" + server
		}
	}
	return all
}

// candidates returns the host and port of each server, with the default ports of nats.go.
func candidates(servers []string, tlsFirst bool) ([]candidate, error) {
	var all []candidate
	for i, server := range servers {
		u, err := url.Parse(server)
		if err != nil {
			return nil, err
		}
		webPort := map[string]string{"ws": "80", "wss": "443"}[u.Scheme]
		address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), webPort, "4222"))
		all = append(all, candidate{server: i, address: address, clientFirst: tlsFirst || webPort != ""})
	}
	return all, nil
}

// try looks up a candidate's host, or connects to its address. It closes the connection if ctx ends before the result is taken.
func (d *dialer) try(ctx context.Context, c candidate, results chan<- dialed) {
	r := dialed{candidate: c}
	if c.resolved {
		began := time.Now()
		r.conn, r.greeting, r.err = d.greeted(ctx, c)
		r.took = time.Since(began)
	} else {
		r.addresses = d.resolve(c.address)
	}
	select {
	case results <- r:
	case <-ctx.Done():
		r.close()
	}
}

func (r *dialed) close() {
	if r.conn != nil {
		_ = r.conn.Close() // nats.go may have closed it already
	}
}

// greeted connects to a candidate, and waits for the server's first bytes.
func (d *dialer) greeted(ctx context.Context, c candidate) (net.Conn, []byte, error) {
	timeout := d.allow(d.timeout)
	conn, err := d.dial(c.address, timeout)
	if err != nil {
		if strings.Contains(err.Error(), errRefused.Error()) {
			err = errRefused
		}
		return nil, nil, err
	}
	if _, secure := conn.(*tls.Conn); secure || c.clientFirst { // nats.go reads from a *tls.Conn directly: see socket.bypassed
		return conn, nil, nil
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetReadDeadline(time.Now().Add(timeout)) // if it fails, so does reading
	greeting := make([]byte, maxInfoBytes)
	n, err := conn.Read(greeting)
	if n == 0 && err != nil {
		_ = conn.Close() // the error of reading says more
		return nil, nil, err
	}
	return conn, greeting[:n], nil
}

// logIn lets nats.go log in on an open connection.
//
// nats.go gets all servers, because setting its pool afterwards would drop those that the server has advertised. It tries them in
// order and returns only the last error. So the chosen server comes last, and Dial fails at once for the others.
func (d *dialer) logIn(ctx context.Context, o nats.Options, servers []string, r *dialed) (*nats.Conn, error) {
	o.Servers = slices.Concat(servers[:r.server], servers[r.server+1:], servers[r.server:r.server+1])
	o.NoRandomize = o.NoRandomize || len(servers) > 1
	d.skipped.Store(int64(len(servers) - 1))
	d.chosen.Store(r)
	nc, err := connectNATS(ctx, o)
	if s := d.current(); refusesLogin(err) && s != nil && s.routePort.Load() {
		return nil, errNotClientPort
	}
	return nc, err
}

// mostInformative returns the error that says most about why no server has accepted the client.
func mostInformative(failures []error) error {
	rank := func(err error) int {
		return slices.Index([]bool{
			refusesLogin(err) || errProtected(err) != nil,
			errConnectionLimit(err, "") != nil || deferredLogin(err) != "", // a later attempt can succeed there
			errors.Is(err, errNotClientPort) || tlsAdvice(err) != "",
			os.IsTimeout(err), // the next round then waits longer
			!errors.Is(err, errRefused),
			true,
		}, true)
	}
	return slices.MinFunc(failures, func(a, b error) int { return rank(a) - rank(b) })
}

func shuffle(list []string) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
