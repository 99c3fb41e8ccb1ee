package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
)

// Whoever is no node gets no route, whichever side dials: the cluster's secret
// would be sent next.
func TestRoutes(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	s, _ := load(t, issue(t, ca, certs.Node, "node-1"))
	node := configOrFatal(t)(s.NodeConfig())
	second, _ := load(t, issue(t, ca, certs.Node, "node-2", "10.0.0.2"))
	if e := connect(t, node, configOrFatal(t)(second.NodeConfig())); e.serverErr != nil || e.clientErr != nil {
		t.Fatal("two nodes:", e.serverErr, e.clientErr)
	}
	unchanged := func(*x509.Certificate) {}
	for _, tt := range []struct {
		name string
		cert tls.Certificate
		want string
	}{
		{"forged as a node", forge(t, ca, unchanged), ""},
		{"user", pair(t, issue(t, ca, certs.User, "alice")), `"alice" is not a node certificate`},
		{"user called as nodes are", pair(t, issue(t, ca, certs.User, certs.NodeName)), "is not a node certificate"},
		{"gateway", pair(t, issue(t, ca, certs.Gateway, "gw", "localhost")), `"gw" is not a node certificate`},
		{"gateway for all hosts", pair(t, issue(t, ca, certs.Gateway, "gw", "*.kvorum")), `"gw" is not a node certificate`},
		{"node of another CA", pair(t, issue(t, other, certs.Node, "node-3")), "unknown authority"},
		{"expired", forge(t, ca, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }), "expired"},
		{"client only", forge(t, ca, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }), "incompatible key usage"},
		{"server only", forge(t, ca, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }), "incompatible key usage"},
	} {
		stranger := &tls.Config{Certificates: []tls.Certificate{tt.cert}, InsecureSkipVerify: true}
		if err := connect(t, node, stranger).serverErr; !strings.Contains(text(err), tt.want) || (err == nil) != (tt.want == "") {
			t.Errorf("%s dials: %v, want %q", tt.name, err, tt.want)
		}
		stranger.ClientAuth = tls.RequestClientCert
		if err := connect(t, stranger, node).clientErr; !strings.Contains(text(err), tt.want) || (err == nil) != (tt.want == "") {
			t.Errorf("%s listens: %v, want %q", tt.name, err, tt.want)
		}
	}
	if e := connect(t, node, &tls.Config{InsecureSkipVerify: true}); e.serverErr == nil {
		t.Error("a route without a certificate")
	}
	old := &tls.Config{Certificates: []tls.Certificate{forge(t, ca, unchanged)}, InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}
	if e := connect(t, node, old); e.serverErr == nil {
		t.Error("a route with TLS 1.2")
	}
}

// Files that other nodes would refuse are refused at the start.
func TestNodeConfigNeedsANodesFiles(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	node := issue(t, ca, certs.Node, "node-1")
	for want, files := range map[string]certs.Files{
		"requires --cert-file":        {CA: node.CA},
		"--key-file and --ca-file":    {Cert: node.Cert, Key: node.Key},
		"kvorum cert node":            issue(t, ca, certs.User, "alice"),
		"signed by unknown authority": {Cert: node.Cert, Key: node.Key, CA: other.Files().CA},
	} {
		s, _ := load(t, files)
		if _, err := s.NodeConfig(); !strings.Contains(text(err), want) {
			t.Errorf("%v: %v, want %q", files, err, want)
		}
	}
	s, _ := load(t, certs.Files{CA: node.CA})
	if _, err := s.ServerConfig(); !strings.Contains(text(err), "--cert-file is missing") {
		t.Errorf("a server without a certificate: %v", err)
	}
}

// What clients may show to a server, and who they are then.
func TestClientsOfAServer(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	s, _ := load(t, issue(t, ca, certs.Node, "node-1", "127.0.0.1"))
	server := configOrFatal(t)(s.ServerConfig())
	for _, tt := range []struct {
		name  string
		files certs.Files
		user  string
		err   string
	}{
		{"nothing", certs.Files{CA: ca.Files().CA}, "", ""},
		{"user", issue(t, ca, certs.User, "alice"), "alice", ""},
		{"node", issue(t, ca, certs.Node, "bob"), "", ""},
		{"gateway", issue(t, ca, certs.Gateway, "carol"), "", ""},
		{"user of another CA", issue(t, other, certs.User, "alice"), "", "unknown authority"},
	} {
		tt.files.CA = ca.Files().CA
		s, _ := load(t, tt.files)
		client := s.ClientConfig()
		client.ServerName = "127.0.0.1"
		e := connect(t, server, client)
		if !strings.Contains(text(e.serverErr), tt.err) || (e.serverErr == nil) != (tt.err == "") {
			t.Errorf("%s: %v, want %q", tt.name, e.serverErr, tt.err)
		}
		if got := certs.UserOf(e.server.ConnectionState()); tt.err == "" && got != tt.user {
			t.Errorf("%s is the user %q, want %q", tt.name, got, tt.user)
		}
	}
	ended := forge(t, ca, func(c *x509.Certificate) { c.DNSNames, c.NotAfter = nil, time.Now().Add(-time.Hour) })
	for name, client := range map[string]*tls.Config{
		"an expired certificate": {Certificates: []tls.Certificate{ended}, InsecureSkipVerify: true},
		"TLS 1.1":                {MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11, InsecureSkipVerify: true},
	} {
		if e := connect(t, server, client); e.serverErr == nil {
			t.Errorf("%s is let in", name)
		}
	}
}

// A client wants the server's name or address, and its own CA.
func TestServersOfAClient(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	s, _ := load(t, issue(t, ca, certs.Node, "node-1", "127.0.0.1", "db.example.com"))
	server := configOrFatal(t)(s.ServerConfig())
	for _, tt := range []struct{ ca, host, err string }{
		{ca.Files().CA, "127.0.0.1", ""},
		{ca.Files().CA, "db.example.com", ""},
		{ca.Files().CA, "127.0.0.2", "not 127.0.0.2"},
		{ca.Files().CA, "example.com", "not example.com"},
		{other.Files().CA, "127.0.0.1", "unknown authority"},
		{"", "127.0.0.1", "unknown authority"},
	} {
		s, _ := load(t, certs.Files{CA: tt.ca})
		client := s.ClientConfig()
		client.ServerName = tt.host
		if err := connect(t, server, client).clientErr; !strings.Contains(text(err), tt.err) || (err == nil) != (tt.err == "") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// A clone keeps the protocols, and websockets keep the certificate.
func TestServerConfigIsCloned(t *testing.T) {
	ca := newCA(t)
	s, _ := load(t, issue(t, ca, certs.Node, "node-1", "127.0.0.1"))
	client := s.ClientConfig()
	client.ServerName, client.NextProtos = "127.0.0.1", []string{"h2"}
	c, err := s.ServerConfig("h2")
	server := configOrFatal(t)(c, err).Clone()
	if e := connect(t, server, client); e.clientErr != nil || e.client.ConnectionState().NegotiatedProtocol != "h2" {
		t.Error(e.clientErr, e.client.ConnectionState().NegotiatedProtocol)
	}
	server.GetConfigForClient = nil
	if e := connect(t, server, client); e.clientErr != nil || len(e.server.ConnectionState().PeerCertificates) > 0 {
		t.Error("without GetConfigForClient:", e.clientErr)
	}
}
