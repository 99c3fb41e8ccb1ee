package certs_test

import (
	"crypto/tls"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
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
	files.CA = temp(t, append(must.ReadFile(t, kept.Files().CA), must.ReadFile(t, removed.Files().CA)...))
	s, _ := load(t, files)
	optional, required, websocket := configOrFatal(t)(s.ServerConfig()), configOrFatal(t)(s.MutualConfig()), configOrFatal(t)(s.MutualConfig())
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
	must.WriteFile(t, files.CA, must.ReadFile(t, kept.Files().CA))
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
	e := connect(t, configOrFatal(t)(s.MutualConfig()), presenting(pair(t, issue(t, ca, certs.User, "alice"))))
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

// fakeClient counts its reconnects.
type fakeClient struct {
	reconnects atomic.Int64
	closed     atomic.Bool
}

func (c *fakeClient) ForceReconnect() error { c.reconnects.Add(1); return nil }
func (c *fakeClient) IsClosed() bool        { return c.closed.Load() }

func TestClientReconnectsWhenCAIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := newCA(t).Files().CA
		old, next := must.ReadFile(t, path), must.ReadFile(t, newCA(t).Files().CA)
		s, _ := load(t, certs.Files{CA: path})
		var c fakeClient
		go s.WatchClient(&c)
		for _, step := range []struct {
			name       string
			cas        []byte
			reconnects int64
		}{{"unchanged", old, 0}, {"added", slices.Concat(old, next), 0}, {"removed", next, 1}} {
			must.WriteFile(t, path, step.cas)
			time.Sleep(5 * time.Second)
			if c.reconnects.Load() != step.reconnects {
				t.Errorf("CA %s: %d reconnects, want %d", step.name, c.reconnects.Load(), step.reconnects)
			}
		}
		c.closed.Store(true)
		time.Sleep(5 * time.Second)
	})
}

func TestServiceRefusesUserCertificate(t *testing.T) {
	ca, quiet := newCA(t), slog.New(slog.DiscardHandler)
	user, files := issue(t, ca, certs.User, "root"), issue(t, ca, certs.Gateway, "gateway")
	if _, err := user.LoadNATS(quiet); !strings.Contains(text(err), `as the user "root"`) {
		t.Errorf("at the start: %v", err)
	}
	s, err := files.LoadNATS(quiet)
	must.OK(t, err)
	s.ReloadEvery(0)
	must.WriteFile(t, files.Cert, must.ReadFile(t, user.Cert))
	must.WriteFile(t, files.Key, must.ReadFile(t, user.Key))
	if c, _ := s.ClientConfig().GetClientCertificate(nil); certs.KindOf(c.Leaf) != certs.Gateway {
		t.Error("a reload accepted the user's certificate")
	}
}

func TestCheckListener(t *testing.T) {
	for want, err := range map[string]error{
		"mutually exclusive": certs.Files{Cert: "c", CA: "ca"}.CheckListener(true, true),
		"and --ca-file":      certs.Files{Cert: "c"}.CheckListener(true, false),
		"needs --cert-file":  certs.Files{CA: "ca"}.CheckListener(true, false),
	} {
		if !strings.Contains(text(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
