package client

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/nats-io/nats.go"
)

// maxInfoBytes bounds the INFO line with which a server greets a client.
const maxInfoBytes = 16 << 10

var errOtherCluster = errors.New("the server is not in the same NATS cluster")

// onlyCluster is a nats.Option that abandons a connection, before anything is sent on it, unless
// the server announces that it is in the named NATS cluster. It must follow options that set a dialer.
//
// A hub never has the cluster name of the nodes: NATS refuses such leaf connections. The check
// prevents mistakes; only TLS authenticates a server.
func onlyCluster(name string) nats.Option {
	return func(o *nats.Options) error {
		d := clusterDialer{dialer: &net.Dialer{Timeout: o.Timeout}, cluster: name, timeout: o.Timeout}
		if o.CustomDialer != nil {
			d.dialer = o.CustomDialer
		} else if o.Dialer != nil {
			d.dialer = o.Dialer
		}
		if d.timeout == 0 {
			d.timeout = nats.DefaultTimeout
		}
		o.CustomDialer = d
		return nil
	}
}

type clusterDialer struct {
	dialer  nats.CustomDialer
	cluster string
	timeout time.Duration
}

// Dial implements nats.CustomDialer.
func (d clusterDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := d.dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	_ = conn.SetReadDeadline(time.Now().Add(d.timeout)) // nats.go replaces it
	in := bufio.NewReaderSize(conn, maxInfoBytes)
	line, err := in.ReadSlice('\n')
	var info nats.ServerInfo
	if err != nil || json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info) != nil || info.Cluster != d.cluster {
		return nil, errors.Join(errOtherCluster, err, conn.Close())
	}
	return replayConn{conn, io.MultiReader(bytes.NewReader(bytes.Clone(line)), in)}, nil
}

// SkipTLSHandshake forwards the optional method of a nats.CustomDialer.
func (d clusterDialer) SkipTLSHandshake() bool {
	s, ok := d.dialer.(interface{ SkipTLSHandshake() bool })
	return ok && s.SkipTLSHandshake()
}

// replayConn is a connection whose first bytes are read a second time.
type replayConn struct {
	net.Conn
	in io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.in.Read(b) }
