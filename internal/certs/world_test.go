package certs_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func newCA(t *testing.T) *authority.Authority {
	t.Helper()
	a, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	return a
}

func issue(t *testing.T, a *authority.Authority, kind certs.Kind, name string, hosts ...string) certs.Files {
	t.Helper()
	files, err := a.Issue(authority.Request{Kind: kind, Name: name, Hosts: hosts}, true)
	must.OK(t, err)
	return files
}

// forge has the CA sign what package authority would not make.
func forge(t *testing.T, a *authority.Authority, change func(*x509.Certificate)) tls.Certificate {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(a.Files().Cert, a.Files().Key)
	must.OK(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(t, err)
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "forged"},
		NotBefore:   time.Now().Add(-48 * time.Hour),
		NotAfter:    time.Now().Add(48 * time.Hour),
		DNSNames:    []string{certs.NodeName, "localhost"},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	change(template)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	must.OK(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func pair(t *testing.T, f certs.Files) tls.Certificate {
	t.Helper()
	c, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	must.OK(t, err)
	return c
}

func load(t *testing.T, f certs.Files) (*certs.Source, *logged) {
	t.Helper()
	log := new(logged)
	s, err := f.Load(slog.New(slog.NewTextHandler(log, nil)))
	must.OK(t, err)
	s.ReloadEvery(0)
	return s, log
}

func configOrFatal(t *testing.T) func(*tls.Config, error) *tls.Config {
	return func(c *tls.Config, err error) *tls.Config {
		t.Helper()
		must.OK(t, err)
		return c
	}
}

// logged is a log in memory.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logged) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// ends are both ends of a connection, and what their handshakes said.
type ends struct {
	server, client       *tls.Conn
	serverErr, clientErr error
}

// connect shakes hands on loopback. An end whose handshake succeeds greets the
// other, so that the client sees a refusal that comes after its own handshake.
func connect(t *testing.T, server, client *tls.Config) *ends {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer l.Close()
	out, err := net.Dial("tcp", l.Addr().String())
	must.OK(t, err)
	in, err := l.Accept()
	must.OK(t, err)
	t.Cleanup(func() { out.Close(); in.Close() })
	e := &ends{server: tls.Server(in, server), client: tls.Client(out, client)}
	done := make(chan error)
	go func() { done <- greet(e.server) }()
	e.clientErr = greet(e.client)
	if e.clientErr != nil {
		out.Close()
	}
	e.serverErr = <-done
	return e
}

func greet(c *tls.Conn) error {
	if err := c.Handshake(); err != nil {
		return err
	}
	if _, err := c.Write([]byte("hi")); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 2))
	return err
}

// talk sends something both ways.
func (e *ends) talk(t *testing.T) {
	t.Helper()
	done := make(chan error)
	go func() { done <- greet(e.server) }()
	if err := greet(e.client); err != nil {
		t.Error("the client:", err)
	}
	if err := <-done; err != nil {
		t.Error("the server:", err)
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func temp(t *testing.T, raw []byte) string {
	return must.WriteFile(t, filepath.Join(t.TempDir(), "file.pem"), raw)
}
