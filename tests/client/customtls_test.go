package client

import (
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait/waittest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/certs"
	"github.com/kvorum/kvorum/libs/certs/authority"
	"github.com/kvorum/kvorum/libs/client"
)

// tlsDialer does the TLS handshake itself.
type tlsDialer struct{ config *tls.Config }

func (d tlsDialer) Dial(network, address string) (net.Conn, error) {
	return (&tls.Dialer{Config: d.config}).Dial(network, address)
}

func (tlsDialer) SkipTLSHandshake() bool { return true }

func TestDialerWithItsOwnTLS(t *testing.T) {
	t.Parallel()
	ca := must.Get(authority.Create(t.TempDir(), false))
	files := must.Get(ca.Issue(authority.Request{Kind: certs.Node, Name: "node", Hosts: []string{"127.0.0.1"}}, false))
	certificate := must.Get(tls.LoadX509KeyPair(files.Cert, files.Key))
	b := &bus{t: t, server: natstest.Start(t, &server.Options{
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}, TLSHandshakeFirst: true, TLSTimeout: waittest.Timeout.Seconds(),
	})}
	roots := must.Get(must.Get(files.Load(slog.Default())).Roots())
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
