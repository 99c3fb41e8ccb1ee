package cli_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// named lets those in whose certificate has its name.
type named string

// Check is server.Authentication's.
func (name named) Check(c server.ClientAuthentication) bool {
	state := c.GetTLSConnectionState()
	if state == nil || certs.UserOf(*state) != string(name) {
		return false
	}
	c.RegisterUser(&server.User{Username: string(name)})
	return true
}

// TestTLS: a user logs in with a certificate, to a server whose certificate the CA made.
func TestTLS(t *testing.T) {
	a, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	issue := func(r authority.Request) certs.Files {
		files, err := a.Issue(r, false)
		must.OK(t, err)
		files.CA = a.Files().Cert
		return files
	}
	source, err := issue(authority.Request{Kind: certs.Node, Name: "node-1", Hosts: []string{"127.0.0.1"}}).Load(slog.New(slog.DiscardHandler))
	must.OK(t, err)
	config, err := source.ServerConfig()
	must.OK(t, err)
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true, TLSConfig: config, TLSTimeout: 60, CustomClientAuthentication: named("alice")})
	must.OK(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(patience) {
		t.Fatal("the NATS server does not start")
	}
	plain := strings.TrimPrefix(cluster(t, nil), "nats://")
	alice, eve := issue(authority.Request{Kind: certs.User, Name: "alice"}), issue(authority.Request{Kind: certs.User, Name: "eve"})
	secret := file(t, "a-secret-of-this-test-alone")
	other, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	for line, want := range map[string]string{
		// Nothing answers there, which only who is let in hears.
		"--cert-file " + alice.Cert + " --key-file " + alice.Key: "nothing answers kv.auth.status",
		"--cert-file " + eve.Cert + " --key-file " + eve.Key:     "login_failed",
		"":                              "unauthenticated",
		"--secret-file " + secret:       "login_failed",
		"--cert-file " + a.Files().Cert: "key",
		// Whom the client does not trust, it does not try again.
		"--timeout 1h --ca-file " + other.Files().Cert: "signed by an unknown CA",
		"--timeout 1h --server tls://" + plain:         "secure connection not available",
	} {
		args := append([]string{"auth", "status", "--timeout", "300ms", "--server", "nats://" + s.Addr().String(), "--ca-file", a.Files().Cert}, strings.Fields(line)...)
		if code, _, stderr := run(t, "", args...); code != 1 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s, want %s", line, code, stderr, want)
		}
	}
}
