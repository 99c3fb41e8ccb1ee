// Package stranger is an anonymous client for every kind of client port. Tests run it from another network namespace.
package stranger

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kvorum/kvorum/libs/api"
)

// Protocol is what a port speaks.
type Protocol string

// The protocols of the ports for clients.
const (
	NATS      Protocol = "nats"
	WebSocket Protocol = "websocket"
	Leaf      Protocol = "leaf"
	Etcd      Protocol = "etcd"
	EtcdJSON  Protocol = "etcd-json"
)

// Port is a port for clients.
type Port struct {
	Protocol Protocol
	Address  string
}

// Client has neither a login nor a certificate.
type Client struct {
	// Connect opens a TCP connection from the client's machine.
	Connect func(address string) (net.Conn, error)
	// TLS is nil for ports without TLS.
	TLS *tls.Config
}

// attemptTimeout ends an attempt that gets no answer.
const attemptTimeout = 30 * time.Second

// Try writes the key /stranger, or at a leaf port logs in. It returns nil if the port admits the client.
func (c Client) Try(ctx context.Context, p Port) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	switch p.Protocol {
	case NATS:
		return c.request(ctx, "nats://"+p.Address)
	case WebSocket:
		return c.request(ctx, c.scheme("ws")+p.Address)
	case Leaf:
		return c.link(p.Address)
	case Etcd:
		return c.call(ctx, p.Address)
	case EtcdJSON:
		return c.post(ctx, c.scheme("http")+p.Address)
	}
	return fmt.Errorf("unknown protocol %q", p.Protocol)
}

// Dial implements nats.CustomDialer.
func (c Client) Dial(_, address string) (net.Conn, error) { return c.Connect(address) }

func (c Client) scheme(plain string) string {
	if c.TLS != nil {
		return plain + "s://"
	}
	return plain + "://"
}

func (c Client) request(ctx context.Context, url string) error {
	options := []nats.Option{nats.SetCustomDialer(c), nats.NoReconnect(), nats.Timeout(attemptTimeout)}
	if c.TLS != nil {
		options = append(options, nats.Secure(c.TLS))
	}
	nc, err := nats.Connect(url, options...)
	if err != nil {
		return err
	}
	defer nc.Close()
	reply, err := nc.RequestWithContext(ctx, "kv.put.stranger", nil)
	if err == nil && reply.Header.Get(api.HeaderError) != "" {
		err = errors.New(string(reply.Data))
	}
	return err
}

func (c Client) link(address string) error {
	conn, err := c.Connect(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(attemptTimeout))              // the read fails too
	if _, err := bufio.NewReader(conn).ReadString('\n'); err != nil { // INFO precedes TLS
		return err
	}
	if c.TLS != nil {
		conn = tls.Client(conn, c.TLS)
	}
	_, err = fmt.Fprintf(conn, "CONNECT {\"name\":%q}\r\nPING\r\n", conn.LocalAddr())
	for in, line := bufio.NewReader(conn), ""; err == nil && line != "PONG\r\n"; {
		if line, err = in.ReadString('\n'); strings.HasPrefix(line, "-ERR") {
			return errors.New(line)
		}
	}
	return err
}

func (c Client) call(ctx context.Context, address string) error {
	security := insecure.NewCredentials()
	if c.TLS != nil {
		security = credentials.NewTLS(c.TLS)
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(security),
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) { return c.Connect(address) }))
	if err != nil {
		return err
	}
	defer conn.Close()
	// The only field of a BytesValue has the number of a PutRequest's key.
	return conn.Invoke(ctx, "/etcdserverpb.KV/Put", wrapperspb.Bytes([]byte("/stranger")), new(emptypb.Empty))
}

func (c Client) post(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v3/kv/put", strings.NewReader(`{"key": "L3N0cmFuZ2Vy"}`))
	if err != nil {
		return err
	}
	resp, err := c.HTTP().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(string(body))
	}
	return err
}

// HTTP returns an HTTP client on the client's machine.
func (c Client) HTTP() *http.Client {
	return &http.Client{Timeout: attemptTimeout, Transport: &http.Transport{
		DialContext:     func(_ context.Context, _, address string) (net.Conn, error) { return c.Connect(address) },
		TLSClientConfig: c.TLS, DisableKeepAlives: true,
	}}
}
