package console

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestNoPlainHTTPForNodesWithTLS(t *testing.T) {
	const exposed, tlsNodes = "0.0.0.0:4280", "tls://a:4222"
	for name, c := range map[string]struct {
		cfg     Config
		refused bool
	}{
		"beyond loopback":       {Config{Listen: exposed, NATS: tlsNodes}, true},
		"on loopback":           {Config{Listen: "127.0.0.1:4280", NATS: tlsNodes}, false},
		"published on loopback": {Config{Listen: exposed, NATS: tlsNodes, Published: true}, false},
		"behind a proxy":        {Config{Listen: exposed, NATS: tlsNodes, allowPlain: true}, false},
		"nodes without TLS":     {Config{Listen: exposed, NATS: "nats://a:4222"}, false},
	} {
		if err := c.cfg.checkTLS(); (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "--allow-plain") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// With a CA that the system trusts, no setting of the console shows that the nodes use TLS.
func TestNoPlainHTTPIfANodeRequiresTLS(t *testing.T) {
	node := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
	defer node.Close()
	go func() {
		if conn, err := node.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, `INFO {"tls_required":true}`+"\r\n") // a failure shows in the result of checkUsers
			_, _ = conn.Read(make([]byte, 1))                                // waits for the client
		}
	}()
	cfg := Config{Listen: "0.0.0.0:4280", NATS: "nats://" + node.Addr().String(), Logger: slog.New(slog.DiscardHandler)}
	if err := cfg.checkUsers(t.Context()); err == nil || !strings.Contains(err.Error(), "--allow-plain") {
		t.Errorf("the start of the console: %v", err)
	}
}
