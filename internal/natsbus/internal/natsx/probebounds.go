package natsx

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// checkBounds records in p.lost and p.lostReads which resource limits do not work with the linked nats-server. It fails only if
// it cannot connect.
func (p *prober) checkBounds(port int) error {
	// refuses returns a check that calls set to lower a limit, and then sends text and a PING. The check passes if the server
	// sends an error or closes the connection.
	refuses := func(set func(server.ClientAuthentication), text string) func(*probeConn, server.ClientAuthentication) bool {
		return func(conn *probeConn, c server.ClientAuthentication) bool {
			set(c)
			return !conn.exchange(text+"PING\r\n", "PONG") || conn.refused
		}
	}
	for _, bound := range []struct {
		lost  string
		works func(*probeConn, server.ClientAuthentication) bool
	}{
		{"the size of messages has no limit per connection", refuses(func(c server.ClientAuthentication) { SetMaxPayload(c, 1) }, "PUB a 2\r\nab\r\n")},
		{"the size of subjects has no limit per connection", refuses(func(c server.ClientAuthentication) { SetMaxControlLine(c, 8) }, "SUB a.long.subject 1\r\n")},
		{"leaked subscriptions are not refused", refuses(func(c server.ClientAuthentication) { SetMaxSubscriptions(c, 1) }, "SUB a 1\r\nSUB b 2\r\n")},
		{"the backlog has no limit per connection", refuses(func(c server.ClientAuthentication) { SetMaxPending(c, 1) }, "")},
		{"connections that flood a node are not paused", func(conn *probeConn, c server.ClientAuthentication) bool {
			answered := conn.exchange("SUB a 1\r\nPUB a 0\r\n\r\nPING\r\n", "PONG") && conn.exchange("PING\r\n", "PONG")
			received, delivered, subscriptions := Counters(c)()
			return answered && received == 1 && delivered == 1 && subscriptions == 1
		}},
		{"a paused leaf link may be closed, and lose its writes", func(conn *probeConn, c server.ClientAuthentication) bool {
			return KeepAlive(c) && conn.exchange("", "PONG")
		}},
	} {
		conn, err := p.logIn(port, nil)
		if err != nil {
			return err
		}
		if !bound.works(conn, *p.conn.Load()) {
			p.lost = append(p.lost, bound.lost)
		}
		_ = conn.Close() // the server may have closed the connection already
	}
	if p.lostReads == nil {
		p.lostReads = p.checkReads(port)
	}
	return nil
}

// logIn returns a client's connection once the server has admitted it.
func (p *prober) logIn(port int, secure *tls.Config) (*probeConn, error) {
	conn, err := p.dial(port, `"lang":"probe"`, secure)
	if err == nil && !conn.exchange("PING\r\n", "PONG") {
		return nil, errors.Join(errors.New("the handshake of clients has changed"), conn.Close())
	}
	return conn, err
}

// checkReads sends a message of probeMessageBytes, and limits each read to probeReadBytes, so that the message takes many reads.
const probeMessageBytes, probeReadBytes = 32 << 10, 1 << 10

// readProbe is the callback of InterceptReads for a client that sends one large message to the route's subscription.
type readProbe struct {
	lastRoute func() []byte
	id        *byte

	seen, changed, routed atomic.Bool
}

func (r *readProbe) before(m Partial) (bytesMax int) {
	switch {
	case m.Failed():
	case m.Size() == 0:
		r.routed.Store(string(r.lastRoute()) == "remote")
	case m.Size() < probeMessageBytes || string(m.Subject()) != "remote" || m.Reply() != "inbox":
		r.changed.Store(true)
	case !r.seen.Load() && !r.changed.Load():
		m.Without(func() {})
		r.id = m.ID()
		r.seen.Store(true)
	case m.ID() != r.id:
		r.changed.Store(true)
	}
	return probeReadBytes
}

// checkReads verifies the information that InterceptReads gives to connections.Uploads and connections.Publishers.
func (p *prober) checkReads(port int) error {
	reads := new(readProbe)
	p.reads.Store(reads)
	var secure *tls.Config
	if canReplaceTLSSocket() { // test with TLS, because the server then also wraps the socket
		secure = &tls.Config{InsecureSkipVerify: true}
	}
	conn, err := p.logIn(port, secure)
	if err != nil {
		return err
	}
	defer conn.Close()
	body := strings.Repeat("x", probeMessageBytes)
	arrived := conn.exchange(fmt.Sprintf("SUB inbox 1\r\nPUB remote inbox %d\r\n%s\r\nPING\r\n", len(body), body), "PONG")
	if !arrived || !reads.seen.Load() || reads.changed.Load() {
		return errors.New("the size and subject of a message are not known before it has arrived")
	}
	if !conn.exchange("PING\r\n", "PONG") || !reads.routed.Load() {
		return errors.New("the route of a client's last message is not known")
	}
	inbox, found := InboxOf(*p.conn.Load(), "inbox")
	if !found || !conn.exchange("PUB inbox 0\r\n\r\nPING\r\n", "PONG") || inbox.Delivered() != 1 {
		return errors.New("the replies to a client are not counted")
	}
	return nil
}

// scratchTLS returns a server's configuration with a certificate that nobody verifies.
func scratchTLS() (*tls.Config, error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, err
}
