package certs_test

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// revocationList is in DER.
func revocationList(t *testing.T, a *authority.Authority, revoked ...tls.Certificate) []byte {
	t.Helper()
	ca, list := pair(t, a.Files()), &x509.RevocationList{Number: big.NewInt(1), NextUpdate: time.Now().Add(time.Hour)}
	for _, c := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.Leaf.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	must.OK(t, err)
	return der
}

func inPEM(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}) }

// listeners are the configurations of all kinds of listeners for clients.
func listeners(t *testing.T, s *certs.Source) map[string]*tls.Config {
	websocket := configOrFatal(t)(s.MutualConfig())
	websocket.GetConfigForClient = nil
	return map[string]*tls.Config{"optional": configOrFatal(t)(s.ServerConfig()), "required": configOrFatal(t)(s.MutualConfig()), "websocket": websocket}
}

func TestRevocation(t *testing.T) {
	ca := newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	files.CRL = temp(t, revocationList(t, ca))
	s, log := load(t, files)
	good, bad := pair(t, issue(t, ca, certs.Node, "good")), pair(t, issue(t, ca, certs.Node, "bad"))
	all, resuming := listeners(t, s), presenting(bad)
	open := map[string]*ends{}
	for name, c := range all {
		open[name] = connect(t, c, resuming)
		open[name].talk(t)
	}
	all["route"] = configOrFatal(t)(s.NodeConfig())
	route, kept := connect(t, all["route"], presenting(bad)), connect(t, all["required"], presenting(good))

	for _, list := range [][]byte{inPEM(revocationList(t, ca, bad)), []byte("corrupt"), revocationList(t, newCA(t))} {
		must.WriteFile(t, files.CRL, list) // the last good one stays
		s.CloseUntrusted()
		for name, c := range all {
			if err := connect(t, c, resuming).serverErr; !strings.Contains(text(err), "is revoked") {
				t.Errorf("%s, with a revoked certificate: %v", name, err)
			}
			connect(t, c, presenting(good)).talk(t)
		}
	}
	kept.talk(t)
	for name, e := range open {
		if _, err := e.server.Write([]byte("x")); err == nil {
			t.Errorf("the connection to %s is still open", name)
		}
	}
	if all["route"].VerifyConnection(route.server.ConnectionState()) == nil {
		t.Error("the route is still accepted")
	}
	if n := log.count("level=ERROR"); n != 2 {
		t.Errorf("%d errors in the log, want 2", n)
	}
}

func TestGatewaysRevocationList(t *testing.T) {
	const skipped = "does not apply to this program"
	ca := newCA(t)
	files, bad := issue(t, ca, certs.Node, "node-1"), pair(t, issue(t, ca, certs.User, "bad"))
	foreign := inPEM(revocationList(t, newCA(t), bad))
	files.GatewaysCRL = temp(t, foreign)
	s, log := load(t, files)
	listener := configOrFatal(t)(s.MutualConfig())
	connect(t, listener, presenting(bad)).talk(t)
	if n := log.count(skipped); n != 1 {
		t.Errorf("%d warnings of the other CA's list, want 1", n)
	}

	must.WriteFile(t, files.GatewaysCRL, append(inPEM(revocationList(t, ca, bad)), foreign...))
	s.CloseUntrusted()
	if err := connect(t, listener, presenting(bad)).serverErr; !strings.Contains(text(err), "is revoked") || log.count(skipped) != 2 {
		t.Errorf("with the lists of both CAs: %v, and %d warnings", err, log.count(skipped))
	}

	files.CRL = temp(t, foreign)
	if _, err := files.Check(); !strings.Contains(text(err), "--crl-file: the list of") {
		t.Errorf("with the other CA's list in --crl-file too: %v", err)
	}
}

func TestBadListenerOptions(t *testing.T) {
	ca := newCA(t)
	list := inPEM(revocationList(t, ca))
	for want, change := range map[string]func(*certs.Files){
		"no such file":                func(f *certs.Files) { f.CRL = f.CA + ".missing" },
		"not a complete":              func(f *certs.Files) { f.CRL = temp(t, []byte(string(list)+string(list[:80]))) },
		"not a valid revocation list": func(f *certs.Files) { f.CRL = f.CA },
		"not signed by a CA":          func(f *certs.Files) { f.CRL = temp(t, revocationList(t, newCA(t))) },
		"--gateways-crl-file: ":       func(f *certs.Files) { f.GatewaysCRL = temp(t, list[:80]) },
		"--ca-file verifies":          func(f *certs.Files) { f.CRL, f.CA = temp(t, list), "" },
		"want TLS1.2 or TLS1.3":       func(f *certs.Files) { f.MinVersion = "TLS1.1" },
		"unknown suite":               func(f *certs.Files) { f.CipherSuites = "AES" },
		"has no effect":               func(f *certs.Files) { f.MinVersion, f.CipherSuites = "TLS1.3", "TLS_AES_128_GCM_SHA256" },
		"require --cert-file":         func(f *certs.Files) { *f = certs.Files{MinVersion: "TLS1.3"} },
	} {
		files := issue(t, ca, certs.Node, "node-1")
		change(&files)
		if _, err := files.Load(slog.New(slog.DiscardHandler)); !strings.Contains(text(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestVersionAndSuites(t *testing.T) {
	const allowed, other = tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
	ca := newCA(t)
	user := pair(t, issue(t, ca, certs.User, "alice"))
	for _, c := range []struct {
		min, suites    string
		version, suite uint16
		ok             bool
	}{
		{"", "", tls.VersionTLS12, other, true}, {"TLS1.3", "", tls.VersionTLS12, other, false}, {"TLS1.3", "", tls.VersionTLS13, other, true},
		{"", tls.CipherSuiteName(allowed), tls.VersionTLS12, allowed, true}, {"", tls.CipherSuiteName(allowed), tls.VersionTLS12, other, false},
	} {
		files := issue(t, ca, certs.Node, "node-1")
		files.MinVersion, files.CipherSuites = c.min, c.suites
		s, _ := load(t, files)
		all := listeners(t, s)
		all["websocket without certificates"] = configOrFatal(t)(s.ServerConfig())
		all["websocket without certificates"].GetConfigForClient = nil
		for name, server := range all {
			client := presenting(user)
			client.MaxVersion, client.CipherSuites = c.version, []uint16{c.suite}
			if err := connect(t, server, client).serverErr; (err == nil) != c.ok {
				t.Errorf("%s, %+v: %v", name, c, err)
			}
		}
	}
}

func FuzzParseCRLs(f *testing.F) {
	f.Add(inPEM([]byte{0x30, 0}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if lists, err := certs.ParseCRLs(raw); err == nil && len(lists) == 0 {
			t.Error("a file without a list was accepted")
		}
	})
}

// A list of several megabytes is parsed once, and a change applies at the next reload.
func TestLargeRevocationList(t *testing.T) {
	ca := newCA(t)
	files := issue(t, ca, certs.Node, "node-1")
	var others []tls.Certificate
	for i := range 50_000 {
		others = append(others, tls.Certificate{Leaf: &x509.Certificate{SerialNumber: new(big.Int).Lsh(big.NewInt(int64(i+1)), 128)}})
	}
	list := inPEM(revocationList(t, ca, others...))
	if len(list) < 2<<20 {
		t.Fatalf("the list has only %d bytes", len(list))
	}
	files.CRL = temp(t, list)
	s, _ := load(t, files)
	node, bad := configOrFatal(t)(s.NodeConfig()), pair(t, issue(t, ca, certs.Node, "bad"))
	verify := func() error {
		return node.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{bad.Leaf}})
	}
	must.OK(t, verify())
	if allocations := testing.AllocsPerRun(3, s.CloseUntrusted); allocations > float64(len(others))/10 {
		t.Errorf("a reload of unchanged files makes %.0f allocations", allocations)
	}
	must.WriteFile(t, files.CRL, inPEM(revocationList(t, ca, append(others, bad)...)))
	if err := verify(); err == nil || !strings.Contains(err.Error(), "is revoked") {
		t.Errorf("after the revocation: %v", err)
	}
}
