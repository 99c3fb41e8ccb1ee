package transport

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	// maxInfoBytes bounds the INFO line with which a server greets a client.
	maxInfoBytes = 16 << 10
	// greetingTimeout bounds the wait for a server's INFO line in a probe. dialer.allow extends it by the network's delay.
	greetingTimeout = 600 * time.Millisecond
)

var errOtherCluster = errors.New("the server is not in the same NATS cluster")

// dialer opens the sockets of one NATS connection.
type dialer struct {
	// cluster, unless it is empty, is the NATS cluster name that a server must announce before anything is sent to it. This keeps
	// a NATS hub from being mistaken for a node: a hub never has the same cluster name as the nodes, because NATS refuses such
	// leaf connections. The check only prevents mistakes; only TLS authenticates a server.
	cluster string

	custom    nats.CustomDialer // the caller's dialer, or nil
	timeout   time.Duration     // nats.Timeout
	roundTrip atomic.Int64      // the round-trip time, estimated by the shortest step of the last handshake
	socket    atomic.Pointer[socket]
	connected atomic.Bool // the last Dial is known to have led to a connection
	// refused is set if a server has refused the login since the last successful connection. It is recorded here because nats.go
	// forgets the refusal when it fails to reach the next server.
	refused atomic.Bool
	// suspended makes Dial fail at once, so that nats.Connect does not wait again for servers that have just failed.
	suspended atomic.Bool
	// For the first connection, Dial fails for the next skipped servers, and then returns the chosen connection: see logIn.
	skipped atomic.Int64
	chosen  atomic.Pointer[dialed]

	skipLookup, ordered bool // the caller's nats.SkipHostLookup and nats.DontRandomize
}

func newDialer(roundTrip time.Duration, cluster string) *dialer {
	d := &dialer{cluster: cluster}
	d.roundTrip.Store(int64(roundTrip))
	return d
}

// install is a nats.Option that must come after the caller's options, because it wraps their dialer and handlers.
func (d *dialer) install(o *nats.Options) error {
	d.custom, d.timeout = o.CustomDialer, cmp.Or(o.Timeout, nats.DefaultTimeout)
	if d.custom == nil && o.Dialer != nil {
		d.custom = o.Dialer
	}
	o.CustomDialer = d
	// The dialer looks up host names itself. nats.go would also wait for the names of servers that Dial skips.
	d.skipLookup, d.ordered, o.SkipHostLookup = o.SkipHostLookup, o.NoRandomize, true
	failed, reconnected := o.ReconnectErrCB, o.ReconnectedCB
	o.ReconnectErrCB = func(nc *nats.Conn, err error) {
		if refusesLogin(err) {
			d.refused.Store(true)
		}
		if failed != nil {
			failed(nc, err)
		}
	}
	o.ReconnectedCB = func(nc *nats.Conn) {
		d.refused.Store(false)
		if reconnected != nil {
			reconnected(nc)
		}
	}
	return nil
}

// current returns the newest socket, or nil. d may be nil.
func (d *dialer) current() *socket {
	if d == nil {
		return nil
	}
	return d.socket.Load()
}

// Transferred returns the number of bytes that have crossed the newest socket. The kvorum command calls this method, and finds
// the dialer through the options of the NATS connection.
func (d *dialer) Transferred() int64 {
	if s := d.current(); s != nil {
		return s.moved(s.written.Load())
	}
	return 0
}

func (d *dialer) allow(timeout time.Duration) time.Duration {
	return timeout + 4*time.Duration(d.roundTrip.Load())
}

func (d *dialer) dial(address string, timeout time.Duration) (net.Conn, error) {
	if d.custom != nil {
		return d.custom.Dial("tcp", address)
	}
	return net.DialTimeout("tcp", address, timeout)
}

// resolve returns the addresses of a host. If the lookup fails, it returns the name, which a custom dialer may know.
func (d *dialer) resolve(address string) []string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || d.skipLookup {
		return []string{address}
	}
	found, err := net.LookupHost(host)
	if err != nil || len(found) == 0 {
		return []string{address}
	}
	addresses := make([]string, len(found))
	for i, ip := range found {
		addresses[i] = net.JoinHostPort(ip, port)
	}
	if !d.ordered {
		shuffle(addresses)
	}
	return addresses
}

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(_, address string) (conn net.Conn, err error) {
	d.connected.Store(false)
	if d.suspended.Load() || d.skipped.Add(-1) >= 0 {
		return nil, errSilent
	}
	if r := d.chosen.Swap(nil); r != nil {
		return d.wrap(r.conn, r.address, r.greeting, time.Now().Add(-r.took))
	}
	for _, at := range d.resolve(address) {
		began := time.Now()
		if conn, err = d.dial(at, d.allow(d.timeout)); err != nil {
			continue
		}
		if conn, err = d.wrap(conn, at, nil, began); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// wrap makes a connection the newest socket. greeting is what has already been read from it.
func (d *dialer) wrap(conn net.Conn, address string, greeting []byte, began time.Time) (net.Conn, error) {
	s := &socket{Conn: conn, in: conn, dialer: d, address: address, asked: began}
	if len(greeting) > 0 {
		s.in = io.MultiReader(bytes.NewReader(greeting), conn)
	}
	if d.cluster != "" {
		var read bytes.Buffer
		if info, err := readInfo(conn, &read, d.allow(d.timeout)); err != nil || info.Cluster != d.cluster {
			return nil, errors.Join(errOtherCluster, err, conn.Close())
		}
		s.in = io.MultiReader(&read, conn)
	}
	defer d.socket.Store(s)
	// If a custom dialer returns a *tls.Conn, do not wrap it: nats.Conn.TLSConnectionState needs that type.
	if _, ok := conn.(*tls.Conn); ok && d.cluster == "" {
		s.bypassed = true
		d.roundTrip.Store(int64(time.Since(began) / 2)) // two round trips: one for TCP and one for TLS
		return conn, nil
	}
	return s, nil
}

// SkipTLSHandshake forwards the optional method of a nats.CustomDialer.
func (d *dialer) SkipTLSHandshake() bool {
	s, ok := d.custom.(interface{ SkipTLSHandshake() bool })
	return ok && s.SkipTLSHandshake()
}

// probe opens a new connection to an address, and waits for the INFO line of a NATS server. It reports who sent the line: the
// server with the given id, another server, or nobody. It sends nothing itself.
func (d *dialer) probe(address, id string) retry.Greeting {
	conn, err := d.dial(address, d.allow(greetingTimeout))
	if err != nil {
		return retry.Nobody
	}
	defer conn.Close()
	switch info, err := readInfo(conn, io.Discard, d.allow(greetingTimeout)); {
	case err != nil:
		return retry.Nobody
	case info.ID == id:
		return retry.SameServer
	}
	return retry.OtherServer
}

// readInfo reads and parses a server's INFO line. It copies all bytes that it has read to the writer read.
func readInfo(conn net.Conn, read io.Writer, timeout time.Duration) (info nats.ServerInfo, err error) {
	_ = conn.SetReadDeadline(time.Now().Add(timeout)) // if it fails, so does reading
	line, err := bufio.NewReaderSize(io.TeeReader(conn, read), maxInfoBytes).ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info)
	}
	return info, err
}
