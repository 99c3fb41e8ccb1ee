package connections

import (
	"bufio"
	"io"
	"math"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// debtLogin pauses each client that publishes while its user is in debt.
type debtLogin struct{ publishers *Publishers }

func (l debtLogin) Check(c server.ClientAuthentication) bool {
	throttle := l.publishers.Of(c, "")
	natsx.InterceptReads(c, func(m natsx.Partial) int {
		throttle.payDebt(m)
		return smallReadBytes
	})
	return true
}

// A PING to a closed socket would reset the connection, and the server would then drop the unread writes.
func TestPublisherInDebtMayClose(t *testing.T) {
	t.Parallel()
	p := newPublishers(1<<20, func() int64 { return 0 })
	p.SetDebts(func(string) (time.Time, bool) { return time.Now().Add(time.Hour), false })
	defer p.SetDebts(nil)
	srv := natstest.Start(t, &server.Options{CustomClientAuthentication: debtLogin{p}, PingInterval: 15 * time.Millisecond, MaxPingsOut: math.MaxInt})
	open := func(commands string) (net.Conn, func(line string)) {
		conn := must.In(t).Get(net.Dial("tcp", srv.Addr().String()))
		t.Cleanup(func() { conn.Close() })
		must.OK(t, conn.SetDeadline(time.Now().Add(waittest.Timeout)))
		lines := bufio.NewReader(conn)
		await := func(line string) {
			for must.In(t).Get(lines.ReadString('\n')) != line+"\r\n" {
			}
		}
		must.In(t).Get(io.WriteString(conn, "CONNECT {\"verbose\":false}\r\nPING\r\n"))
		await("PONG")
		must.In(t).Get(io.WriteString(conn, commands))
		return conn, await
	}
	publisher, _ := open("PUB kv.put.k 5\r\nva")
	waittest.Until(t, "a pause", p.CatchingUp)
	_, await := open("SUB kv.put.k 1\r\nPING\r\n")
	await("PONG")
	await("PING")
	must.In(t).Get(io.WriteString(publisher, "lue\r\n"))
	must.OK(t, publisher.Close())
	for range 10 { // the publisher would get as many
		await("PING")
	}
	p.SetDebts(nil)
	await("value")
}
