package natsbus

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Where few files may be open, clients get half of them. What is more is refused, and
// those that are there are still answered.
func TestConnectionsLeaveDescriptors(t *testing.T) {
	var limit syscall.Rlimit
	must.OK(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	low := syscall.Rlimit{Cur: 300, Max: limit.Max}
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low))
	var log testkit.LogBuffer
	cfg := clientConfig("a", "127.0.0.1:0")
	cfg.Logger = log.Logger()
	b, err := StartClient(cfg)
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	must.OK(t, err)
	t.Cleanup(b.Close)
	if !log.Contains("ulimit -n") || !log.Contains("connections=150") {
		t.Error("the log does not say what bounds the connections")
	}
	first := dial(t, b)
	for range 200 {
		c, err := net.Dial("tcp", b.URL()[len("nats://"):])
		must.OK(t, err)
		defer c.Close()
	}
	mustEventually(t, "connections are refused", func() bool { return log.Contains("maximum connections exceeded") })
	if n := b.server.NATS.NumClients(); n > 150 {
		t.Errorf("%d clients are connected, want 150 at most", n)
	}
	if err := first.FlushTimeout(patience); err != nil {
		t.Errorf("a client that was there before: %v", err)
	}
}

// A store that has more files than were kept for it leaves fewer for clients.
func TestConnectionsLeaveDescriptorsToALargeStore(t *testing.T) {
	w, cfg := testkit.NewWorld(t), clientConfig("a", "127.0.0.1:0")
	var err error
	cfg.TLS, err = w.Source(certs.Node, "a").ServerConfig()
	must.OK(t, err)
	cfg.AllowPlain = true // then the server wraps each socket twice
	b, secure := startClient(t, cfg), nats.Secure(w.Source(certs.User, "alice").ClientConfig())
	open := func() *os.File {
		f, err := os.Open(os.DevNull)
		must.OK(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	var limit syscall.Rlimit
	must.OK(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 1000, Max: limit.Max}))
	defer func() { must.OK(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	for fd := uintptr(0); fd < 800; {
		fd = open().Fd()
	}
	for {
		nc, err := nats.Connect(b.URL(), secure, nats.Name("leaky"), nats.Timeout(patience), nats.NoReconnect())
		if err != nil {
			if !strings.Contains(err.Error(), "maximum connections exceeded") {
				t.Fatal(err)
			}
			break
		}
		defer nc.Close()
	}
	dial(t, b, secure, nats.Name("other"))
	for range 1000 / 16 {
		open()
	}
}
