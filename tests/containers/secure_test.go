package containers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// testSecure starts the stack with TLS and users, and demands that the user root can
// write, watch and read from outside, that nobody else can, and that certificates, users
// and data are the same after all containers were removed and made again.
func testSecure(t *testing.T, s *stack) {
	s.up()
	s.waitUsers()
	// As docs/operate/security.md has it.
	s.run("exec", "-T", "node-1", "kvorum", "--ca-file", "/certs/ca.crt", "--user", "root", "--password-file", "/certs/root.secret", "status")
	ca := filepath.Join(t.TempDir(), "ca.crt")
	must.WriteFile(t, ca, s.readFile("node-1", "/certs/ca.crt"))
	password := strings.TrimSpace(string(s.readFile("node-1", "/certs/root.secret")))

	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	root, err := s.logIn(ctx, ca, nats.UserInfo("root", password))
	must.OK(t, err)
	defer root.Close()
	seen, keys := startWatch(t, root), map[string]bool{}
	for _, key := range []string{prefix + "first", prefix + "restarted"} {
		s.refuses(ctx, ca, password)
		must.OK(t, must.Err(root.Put(ctx, key, nil)))
		keys[key] = true
		s.eventually("the watch has seen every key", func() error { return seen.has(keys) })
		s.waitHealthy("etcd")
		etcd := gateway{url: "https://" + s.etcd, client: trusting(t, ca)}
		etcd.logIn(t, "root", password)
		s.countEverywhere(t, etcd, len(keys))
		if len(keys) == 1 {
			s.run("down")
			s.refusesPublicSecret()
			s.run("up", "--detach")
			s.waitUsers()
		}
	}
}

// refusesPublicSecret starts a node of the stopped stack without the overlay.
func (s *stack) refusesPublicSecret() {
	plain := *s
	plain.env = append(slices.Clone(s.env), "COMPOSE_FILE="+plainFile)
	plain.run("up", "--detach", "node-1")
	s.eventually("the node refuses the public secret", func() error {
		if log := plain.run("logs", "--no-color", "node-1"); !strings.Contains(log, "COMPOSE_FILE=") {
			return fmt.Errorf("its log is:\n%s", log)
		}
		return nil
	})
	plain.run("down")
}

// logIn connects to any of the nodes.
func (s *stack) logIn(ctx context.Context, ca string, login ...nats.Option) (*client.Client, error) {
	return client.Connect(ctx, strings.Join(s.urls, ","), client.Timeout(patience), client.NATS(append(login, nats.RootCAs(ca))...))
}

// refuses demands that nobody gets in who lacks the CA's certificate or root's password.
func (s *stack) refuses(ctx context.Context, ca, password string) {
	s.t.Helper()
	for _, url := range s.urls {
		if c, err := nats.Connect(url, nats.UserInfo("root", password)); err == nil {
			c.Close()
			s.t.Error("a client that does not know the CA is connected to", url)
		}
	}
	if _, err := s.logIn(ctx, ca); !errors.Is(err, client.ErrUnauthenticated) {
		s.t.Error("without a login:", err)
	}
	if _, err := s.logIn(ctx, ca, nats.UserInfo("root", "wrong")); !errors.Is(err, client.ErrLoginFailed) {
		s.t.Error("with a wrong password:", err)
	}
}

// waitUsers waits until the stack has made sure that everybody must log in.
func (s *stack) waitUsers() {
	s.t.Helper()
	s.eventually("users are enabled", func() error { return s.completed("users") })
}

// trusting is a client that knows a CA.
func trusting(t *testing.T, ca string) *http.Client {
	t.Helper()
	source, err := certs.Files{CA: ca}.Load(slog.Default())
	must.OK(t, err)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: source.ClientConfig()}}
}
