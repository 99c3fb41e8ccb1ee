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

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(_, address string) (net.Conn, error) {
	d.connected.Store(false)
	if d.suspended.Load() {
		return nil, errSilent
	}
	began, timeout := time.Now(), d.allow(d.timeout)
	conn, err := d.dial(address, timeout)
	if err != nil {
		return nil, err
	}
	s := &socket{Conn: conn, in: conn, dialer: d, address: address, asked: began}
	if d.cluster != "" {
		var read bytes.Buffer
		if info, err := readInfo(conn, &read, timeout); err != nil || info.Cluster != d.cluster {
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
