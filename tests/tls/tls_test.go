package tls

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// startMutual starts a stack and a console that require client certificates.
func startMutual(t *testing.T) (s *stack, console string) {
	s = startTLS(t, "--client-cert-auth")
	console = startConsole(t, s.Cluster, append(s.serviceFlags(), "--client-cert-auth")...)
	s.listeners = append(s.listeners, listener{"console", console, nil})
	return s, console
}

// page returns the body at a URL, "" on errors.
func page(url string, c *tls.Config) string {
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: c, DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func TestClientCertAuth(t *testing.T) {
	t.Parallel()
	s, _ := startMutual(t)
	strangers := map[string]*tls.Config{"didn't provide a certificate": {InsecureSkipVerify: true}, "unknown authority": newPKI(t).client(t)}
	for _, l := range s.listeners {
		s.connect(t, l, s.client(t))
		if _, err := l.dial(t, nil); err == nil {
			t.Errorf("%s serves a client without TLS", l.protocol)
		}
		for cause, stranger := range strangers {
			logged := regexp.MustCompile("TLS handshake failed.*listener=" + l.protocol + ".*" + cause)
			s.Until(logged.String(), func(context.Context) bool {
				for _, stranger.MaxVersion = range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
					if _, err := l.dial(t, stranger); err == nil {
						t.Fatalf("%s serves a client despite %q", l.protocol, cause)
					}
				}
				return l.process == nil || logged.MatchString(l.process.Log())
			})
		}
	}
	// The command has far more time than the test, so it must give up by itself.
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	caFile := must.TempFile(t, "ca.crt", s.read(t, "ca.crt"))
	out, err := command(ctx, "kvorum", "get", "/a", "--server", s.URLs[0], "--ca-file", caFile, "--timeout", "24h").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "requires a client certificate") {
		t.Errorf("kvorum without a certificate: %v: %s", err, out)
	}
	login := client.NATS(nats.RootCAs(caFile), nats.UserInfo("alice", "password"))
	_, err = client.Connect(ctx, strings.Join(s.URLs, ","), login, client.Timeout(patience))
	if err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), "requires a client certificate") {
		t.Errorf("the Go client with a password and no certificate: %v", err)
	}
	s.Until("the health checks", func(ctx context.Context) bool {
		return s.kvorum(ctx, "status", "--check").Run() == nil && command(ctx, "kvorum-etcd", append(s.Gateways[0].Args(), "--check")...).Run() == nil
	})
}

func TestAllowPlain(t *testing.T) {
	t.Parallel()
	s := startTLS(t, "--allow-plain")
	for _, l := range s.listeners {
		s.connect(t, l, s.client(t))
		if l.protocol != "etcd" {
			continue
		}
		if _, err := l.dial(t, nil); err != nil {
			t.Errorf("an etcd client of %s without TLS: %v", l.process.Name, err)
		}
	}
}

// No program restarts. Old certificates are shut out, and the backup and the console continue.
func TestCARotation(t *testing.T) {
	t.Parallel()
	s, console := startMutual(t)
	old, next, backup := s.client(t), newPKI(t), t.TempDir()
	var conns []net.Conn
	for _, l := range s.listeners {
		conns = append(conns, s.connect(t, l, old))
	}
	harness.Background(t, s.kvorum(t.Context(), "snapshot", "save", "--follow", backup, "--timeout", patience.String()))
	write := func(key string) {
		revision := strings.TrimSpace(string(must.In(t).Get(s.kvorum(t.Context(), "put", key, "v", "--timeout", patience.String()).Output())))
		s.Until("the backup and the console to have "+key, func(ctx context.Context) bool {
			status, _ := s.kvorum(ctx, "snapshot", "status", backup, "-o", "json").Output()
			return strings.Contains(string(status), `"last_revision":"`+revision+`"`) && strings.Contains(page("https://"+console+"/keys", s.client(t)), key)
		})
	}
	write("under-old-ca")

	s.write(t, "ca.crt", s.read(t, "ca.crt"), next.read(t, "ca.crt"))
	for _, name := range []string{"node.crt", "node.key", "gateway.crt", "gateway.key", "root.crt", "root.key", "ca.crt"} {
		s.write(t, name, next.read(t, name))
	}
	for i, l := range s.listeners {
		if _, err := io.Copy(io.Discard, conns[i]); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("%s keeps a connection of the old CA", l.protocol)
		}
		s.connect(t, l, next.client(t))
		s.Until(l.protocol+" to refuse the old CA", func(context.Context) bool {
			_, err := l.dial(t, old)
			return err != nil
		})
	}
	write("under-new-ca")
	s.Until("the gateway", func(context.Context) bool {
		return strings.Contains(page("https://"+s.Etcd[0]+"/health", next.client(t)), `"health":"true"`)
	})
}

func TestOpenListeners(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, OwnUsers: true})
	node, gateway, console := c.Nodes[0], c.Gateways[0], startConsole(t, c)
	const warning = "clients can read and write every key"
	awaitStatus := func(text string, shown bool) {
		c.Until("the status to change in: "+text, func(ctx context.Context) bool {
			out, err := command(ctx, "kvorum", "status", "--server", c.URLs[0], "--secret-file", node.Flag("--secret-file")).CombinedOutput()
			return err == nil && strings.Contains(string(out), text) == shown
		})
	}
	awaitStatus(warning, false)
	for _, p := range []*harness.Process{gateway, node} {
		if strings.Contains(p.Log(), warning) {
			t.Errorf("%s warns about loopback", p.Name)
		}
		_, port, _ := net.SplitHostPort(p.Flag("--listen"))
		p.Restart("--listen", "0.0.0.0:"+port, "--allow-anonymous")
		awaitStatus(":"+port, true)
		c.Until("the warning in the log and the console", func(context.Context) bool {
			return strings.Contains(p.Log(), warning) && strings.Contains(page("http://"+console, nil), warning)
		})
		if p == gateway {
			p.Kill()
			awaitStatus(warning, false)
		}
	}
	c.EnableUsers()
	awaitStatus(warning, false)
}
