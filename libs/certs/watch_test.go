package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/certs"
)

func presenting(c tls.Certificate) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true, ServerName: "node", ClientSessionCache: tls.NewLRUClientSessionCache(1),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil },
	}
}

func TestRemovedCAClosesConnections(t *testing.T) {
	kept, removed := newCA(t), newCA(t)
	files := issue(t, kept, certs.Node, "node-1")
	files.CA = temp(t, append(content(t, kept.Files().CA), content(t, removed.Files().CA)...))
	s, _ := load(t, files)
	optional, required, websocket := must(t)(s.ServerConfig()), must(t)(s.MutualConfig()), must(t)(s.MutualConfig())
	websocket.GetConfigForClient = nil
	alice, bob := pair(t, issue(t, kept, certs.User, "alice")), pair(t, issue(t, removed, certs.User, "bob"))
	bob.Certificate = append(bob.Certificate, alice.Certificate...) // an unrelated certificate must not count
	resuming := presenting(bob)
	stay := []*ends{connect(t, required, presenting(alice)), connect(t, optional, &tls.Config{InsecureSkipVerify: true})}
	end := []*ends{connect(t, optional, resuming), connect(t, optional, resuming), connect(t, required, presenting(bob)), connect(t, websocket, presenting(bob))}
	if !end[1].server.ConnectionState().DidResume {
		t.Fatal("the session was not resumed")
	}

	issue(t, kept, certs.Node, "node-1") // a renewal closes nothing
	s.CloseUntrusted()
	for _, e := range end {
		e.talk(t)
	}
	runtime.GC()
	write(t, files.CA, content(t, kept.Files().CA))
	s.CloseUntrusted()
	for _, e := range stay {
		e.talk(t)
	}
	for i, e := range end {
		if _, err := e.server.Write([]byte("x")); err == nil {
			t.Errorf("connection %d is still open", i)
		}
	}
	if connect(t, optional, resuming).serverErr == nil {
		t.Error("a session of the removed CA was resumed")
	}
}

func TestClosedConnectionsAreForgotten(t *testing.T) {
	ca := newCA(t)
	s, _ := load(t, issue(t, ca, certs.Node, "node-1"))
	e := connect(t, must(t)(s.MutualConfig()), presenting(pair(t, issue(t, ca, certs.User, "alice"))))
	if s.Tracked() != 1 {
		t.Fatal("the connection is not tracked")
	}
	e.server.Close()
	for end := time.Now().Add(time.Minute); s.Tracked() > 0; runtime.GC() {
		if time.Now().After(end) {
			t.Fatal("the connection is still tracked")
		}
	}
}

// fakeClient is closed by its first reconnect.
type fakeClient struct {
	server      *x509.Certificate
	reconnected chan struct{}
}

func (c fakeClient) TLSConnectionState() (tls.ConnectionState, error) {
	return tls.ConnectionState{HandshakeComplete: true, PeerCertificates: []*x509.Certificate{c.server}}, nil
}
func (c fakeClient) ForceReconnect() error { c.reconnected <- struct{}{}; return nil }
func (c fakeClient) IsClosed() bool        { return len(c.reconnected) > 0 }

func TestClientLeavesServerOfRemovedCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newCA(t)
		expiring := forge(t, ca, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Second) })
		server, err := x509.ParseCertificate(expiring.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		s, _ := load(t, certs.Files{CA: ca.Files().CA})
		c := fakeClient{server, make(chan struct{}, 1)}
		go s.WatchClient(c)
		if time.Sleep(5 * time.Second); c.IsClosed() {
			t.Fatal("it left a server whose CA is trusted")
		}
		write(t, ca.Files().CA, content(t, newCA(t).Files().CA))
		if time.Sleep(5 * time.Second); !c.IsClosed() {
			t.Fatal("it stays at a server whose CA was removed")
		}
	})
}

func TestServiceRefusesUserCertificate(t *testing.T) {
	ca, quiet := newCA(t), slog.New(slog.DiscardHandler)
	user, files := issue(t, ca, certs.User, "root"), issue(t, ca, certs.Gateway, "gateway")
	if _, err := user.LoadNATS(quiet); !strings.Contains(text(err), `as the user "root"`) {
		t.Errorf("at the start: %v", err)
	}
	s, err := files.LoadNATS(quiet)
	if err != nil {
		t.Fatal(err)
	}
	s.LookEvery(0)
	write(t, files.Cert, content(t, user.Cert))
	write(t, files.Key, content(t, user.Key))
	if c, _ := s.ClientConfig().GetClientCertificate(nil); certs.KindOf(c.Leaf) != certs.Gateway {
		t.Error("a reload accepted the user's certificate")
	}
}

func TestCheckListener(t *testing.T) {
	for want, err := range map[string]error{
		"exclude each other":  certs.Files{Cert: "c", CA: "ca"}.CheckListener(true, true),
		"and --ca-file":       certs.Files{Cert: "c"}.CheckListener(true, false),
		"needs --cert-file":   certs.Files{CA: "ca"}.CheckListener(true, false),
		"without --cert-file": certs.Files{}.CheckListener(false, true),
	} {
		if !strings.Contains(text(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
