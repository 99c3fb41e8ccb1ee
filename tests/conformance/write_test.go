package conformance

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// TestWriteWithRetries runs the recipe for a write. Its connection breaks between the commit and the reply, as when its node is killed.
func TestWriteWithRetries(t *testing.T) { eachStockLanguage(t, writeWithRetries) }

func writeWithRetries(t *testing.T, l stockLanguage) {
	cluster := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	admin := cluster.Client()
	cluster.AwaitPut("a put", admin, "/db/primary", []byte("before"))
	address, lost := loseFirstReply(t, strings.TrimPrefix(cluster.URLs[0], "nats://"))
	code := regexp.MustCompile(`127\.0\.0\.1:422[234]`).ReplaceAllString(block(t, l.page, "Write with retries"), address)
	if l.page == "go" {
		code = `package main; import ("crypto/rand"; "errors"; "fmt"; "log"; "slices"; "time"; "github.com/nats-io/nats.go");` + code
	}
	output := harness.Output(t, l.prepare(t, code))

	entry := must.In(t).Get(admin.Get(t.Context(), "/db/primary"))
	if !lost.Load() || entry.Version != 2 || string(entry.Value) != "10.0.0.6" || !strings.Contains(output, fmt.Sprintln("revision", entry.ModRevision)) {
		t.Errorf("a reply was lost: %v; the key is %v; the program printed %q", lost.Load(), entry, output)
	}
}

// loseFirstReply starts a proxy for a node. In place of the first reply with a revision, it closes the connection.
func loseFirstReply(t *testing.T, node string) (address string, lost *atomic.Bool) {
	listener := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })
	lost = new(atomic.Bool)
	serve := func(program net.Conn) {
		defer program.Close()
		server, err := net.Dial("tcp", node)
		if err != nil {
			return
		}
		defer server.Close()
		go func() { _, _ = io.Copy(server, program) }()
		for lines := bufio.NewReader(server); ; {
			line, err := lines.ReadString('\n')
			if err != nil || (strings.HasPrefix(line, "Kv-Revision:") && lost.CompareAndSwap(false, true)) {
				return
			}
			if _, err := io.WriteString(program, line); err != nil {
				return
			}
		}
	}
	go func() {
		for {
			program, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(program)
		}
	}()
	return listener.Addr().String(), lost
}
