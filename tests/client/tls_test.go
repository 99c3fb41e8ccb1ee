package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
)

// tlsDialer does the TLS handshake itself.
type tlsDialer struct{ config *tls.Config }

func (d tlsDialer) Dial(network, address string) (net.Conn, error) {
	return (&tls.Dialer{Config: d.config}).Dial(network, address)
}

func (tlsDialer) SkipTLSHandshake() bool { return true }

// newTLSBus starts a server that begins with the TLS handshake, and returns the roots that trust it.
func newTLSBus(t *testing.T, config *tls.Config) (*bus, *x509.CertPool) {
	ca := must.In(t).Get(authority.Create(t.TempDir(), false))
	files := must.In(t).Get(ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, false))
	config.Certificates = []tls.Certificate{must.In(t).Get(tls.LoadX509KeyPair(files.Cert, files.Key))}
	s := natstest.Start(t, &server.Options{TLSConfig: config, TLSHandshakeFirst: true, TLSTimeout: waittest.Timeout.Seconds()})
	return &bus{t: t, server: s}, must.In(t).Get(must.In(t).Get(files.Load(slog.Default())).Roots())
}

func TestRefusedCertificateIsNamedWhileReconnecting(t *testing.T) {
	t.Parallel()
	var revoked atomic.Bool
	b, roots := newTLSBus(t, &tls.Config{VerifyConnection: func(tls.ConnectionState) error {
		if revoked.Load() {
			return errors.New("revoked")
		}
		return nil
	}})
	c := b.client(client.NATS(nats.Secure(&tls.Config{RootCAs: roots}), nats.TLSHandshakeFirst()))
	revoked.Store(true)
	b.cut(c)
	waittest.Until(t, "an error that names the certificate", func() bool {
		_, err := c.Get(briefly(t), "/a")
		return errors.Is(err, client.ErrUnavailable) && strings.Contains(err.Error(), "client certificate")
	})
}

func TestDialerWithItsOwnTLS(t *testing.T) {
	t.Parallel()
	b, roots := newTLSBus(t, &tls.Config{})
	c, line := b.behind(relay.Link{}, client.NATS(nats.SetCustomDialer(tlsDialer{&tls.Config{RootCAs: roots}})))
	if state, err := c.Conn().TLSConnectionState(); err != nil || !state.HandshakeComplete {
		t.Errorf("TLSConnectionState: handshake complete: %v, error: %v", state.HandshakeComplete, err)
	}
	if c.Conn().Opts.FlusherTimeout == 0 {
		t.Error("a write to a hung server would block without end")
	}

	line.Hang()
	waittest.Until(t, "a new connection", func() bool {
		return must.Err(c.Range(briefly(t), client.All())) != nil && c.Conn().Stats().Reconnects > 0
	})
}
