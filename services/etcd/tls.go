package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"google.golang.org/grpc/credentials"

	"github.com/kvorum/kvorum/internal/tlslog"
)

// protocols are what a connection with TLS can speak, the best first. A proxy that offers
// both must get HTTP/2, or it cannot carry gRPC.
var protocols = []string{"h2", "http/1.1"}

// listenerTLS returns the TLS configuration of the client port, nil if it has none.
func (c *Config) listenerTLS() (*tls.Config, error) {
	switch {
	case c.ClientCertAuth && (c.Certs == nil || c.TLS != nil || c.AllowPlain):
		return nil, errors.New("ClientCertAuth needs Certs, and excludes TLS and AllowPlain")
	case c.ClientCertAuth:
		return c.Certs.MutualConfig(protocols...)
	case c.TLS == nil && c.Certs != nil:
		return c.Certs.ServerConfig(protocols...)
	}
	return c.TLS, nil
}

// terminator performs the TLS handshakes of the client port.
type terminator struct {
	config     *tls.Config // nil: no TLS
	allowPlain bool
	log        *tlslog.Log
}

func newTerminator(cfg Config) terminator {
	t := terminator{cfg.TLS.Clone(), cfg.AllowPlain, tlslog.New(cfg.Logger, "etcd")}
	if t.config == nil {
		return t
	}
	t.config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.Conn.(*alpnConn).offersHTTP1 = slices.Contains(hello.SupportedProtos, "http/1.1")
		if cfg.TLS.GetConfigForClient == nil {
			return nil, nil
		}
		return cfg.TLS.GetConfigForClient(hello)
	}
	return t
}

// alpnConn is the connection below TLS, with what its client offered.
type alpnConn struct {
	net.Conn
	offersHTTP1 bool
}

// isMixed reports whether an HTTP/2 connection may carry other requests beside gRPC. Proxies,
// browsers and curl also offer HTTP/1.1; gRPC libraries do not.
func isMixed(c net.Conn) bool {
	t, ok := c.(*tls.Conn)
	return ok && t.NetConn().(*alpnConn).offersHTTP1
}

// handshakeRecord is the first byte that a TLS client sends. No HTTP request starts with it.
const handshakeRecord = 0x16

// accept returns the connection to read requests from: a *tls.Conn, unless the client may do
// without TLS and does.
func (t terminator) accept(c net.Conn) (net.Conn, error) {
	if t.config == nil {
		return c, nil
	}
	if t.allowPlain {
		first := make([]byte, 1)
		if _, err := io.ReadFull(c, first); err != nil {
			return nil, err
		}
		if c = (&conn{Conn: c, head: first, bytes: new(traffic)}); first[0] != handshakeRecord {
			return c, nil
		}
	}
	secure := tls.Server(&alpnConn{Conn: c}, t.config)
	if err := secure.Handshake(); err != nil {
		t.log.Failed(c.RemoteAddr().String(), err.Error())
		return nil, err
	}
	return secure, nil
}

// shaken has gRPC take connections as they are, and know what TLS has told of them: split
// has ended it.
type shaken struct{}

func (shaken) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if one, ok := c.(*conn); ok {
		if t, ok := one.Conn.(*tls.Conn); ok {
			info := credentials.TLSInfo{State: t.ConnectionState()}
			info.SecurityLevel = credentials.PrivacyAndIntegrity
			return c, info, nil
		}
	}
	return c, nil, nil
}

func (shaken) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("these credentials are a server's")
}

func (s shaken) Clone() credentials.TransportCredentials { return s }
func (shaken) Info() credentials.ProtocolInfo            { return credentials.ProtocolInfo{} }
func (shaken) OverrideServerName(string) error           { return nil }
