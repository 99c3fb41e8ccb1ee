package natsbus

import (
	"io"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A client in this process is judged as any other one: when it logs in, and when users change.
func TestClientInProcess(t *testing.T) {
	d := users("gateway")
	b := startClient(t, d.config("a"))
	mirror(t, b)
	for _, login := range []string{`{}`, `{"auth_token":"wrong"}`, `{"user":"service","pass":"wrong"}`} {
		conn, err := b.InProcessConn()
		must.OK(t, err)
		go func() { _, _ = io.WriteString(conn, "CONNECT "+login+"\r\nPING\r\n") }() // the server may have closed it
		if said, _ := io.ReadAll(conn); !strings.Contains(string(said), "-ERR") || strings.Contains(string(said), "PONG") {
			t.Errorf("%s: %s", login, said)
		}
	}
	closed := make(chan string, 1)
	nc, err := nats.Connect("", nats.InProcessServer(b), nats.Token(SecretToken("gateway", "swordfish")), nats.NoReconnect(),
		nats.ClosedHandler(func(*nats.Conn) { closed <- "closed" }))
	must.OK(t, err)
	defer nc.Close()
	if got := answer(t, nc, "kv.get.x"); got != As("gateway")+"kv.get.x" {
		t.Errorf("it asks on %s", got)
	}
	own := service(t, b)
	b.Revise(d.now)
	if nc.IsClosed() {
		t.Error("it was closed, and may do all that it could")
	}
	d.set("gateway", Client{Principal: "gateway", Since: 2})
	b.Revise(d.now)
	first(t, closed)
	if !own.IsConnected() {
		t.Error("a connection of the process itself was closed")
	}
}
