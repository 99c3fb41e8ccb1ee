package mux

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"

	"google.golang.org/grpc/credentials"

	"github.com/kvorum/kvorum/internal/system/tlslog"
)

// Protocols are the ALPN protocols in order of preference. A proxy that offers both must
// get HTTP/2, or it cannot carry gRPC.
var Protocols = []string{"h2", "http/1.1"}

// Terminator performs the TLS handshakes of the client port.
type Terminator struct {
	config     *tls.Config // nil: no TLS
	allowPlain bool
	log        *tlslog.Log
}

// NewTerminator returns a Terminator. With allowPlain, it also accepts connections without TLS.
func NewTerminator(config *tls.Config, allowPlain bool, log *slog.Logger) Terminator {
	t := Terminator{config.Clone(), allowPlain, tlslog.New(log, "etcd")}
	if t.config == nil {
		return t
	}
	t.config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.Conn.(*alpnConn).offersHTTP1 = slices.Contains(hello.SupportedProtos, "http/1.1")
		if config.GetConfigForClient == nil {
			return nil, nil
		}
		return config.GetConfigForClient(hello)
	}
	return t
}

// alpnConn is the raw connection under TLS. It records whether the client offered HTTP/1.1 in ALPN.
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

// HandshakeRecord is the first byte that a TLS client sends. No HTTP request starts with it.
const HandshakeRecord = 0x16

// accept performs the TLS handshake on c, and returns the connection to read requests from. That is a *tls.Conn, unless TLS is
// disabled, or plain connections are allowed and c is plain.
func (t Terminator) accept(c net.Conn) (net.Conn, error) {
	if t.config == nil {
		return c, nil
	}
	if t.allowPlain {
		first := make([]byte, 1)
		if _, err := io.ReadFull(c, first); err != nil {
			return nil, err
		}
		c = (&conn{Conn: c, head: first, out: c, bytes: new(Traffic)})
		if first[0] != HandshakeRecord {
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

// TLSState returns the TLS state of a connection from a Split, or nil if it has no TLS.
func TLSState(c net.Conn) *tls.ConnectionState {
	if routed, ok := c.(*conn); ok {
		if secure, ok := routed.Conn.(*tls.Conn); ok {
			return new(secure.ConnectionState())
		}
	}
	return nil
}

// Credentials returns gRPC server credentials for connections whose TLS a Split has already
// terminated. They perform no handshake, and only report the TLS state.
func Credentials() credentials.TransportCredentials { return terminated{} }

type terminated struct{}

func (terminated) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := TLSState(c); state != nil {
		info := credentials.TLSInfo{State: *state}
		info.SecurityLevel = credentials.PrivacyAndIntegrity
		return c, info, nil
	}
	return c, nil, nil
}

func (terminated) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("these credentials are for servers only")
}

func (s terminated) Clone() credentials.TransportCredentials { return s }
func (terminated) Info() credentials.ProtocolInfo            { return credentials.ProtocolInfo{} }
func (terminated) OverrideServerName(string) error           { return nil }
