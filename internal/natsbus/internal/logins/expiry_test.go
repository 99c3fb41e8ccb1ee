package logins

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// expiring admits everybody. A user's name is how long its login lasts; without one, it does not expire.
type expiring struct {
	expiries
	srv    *server.Server
	logins chan int // gets the number of timers after each
}

func (e *expiring) Check(c server.ClientAuthentication) bool {
	var expiry time.Time
	if d, err := time.ParseDuration(c.GetOpts().Username); err == nil {
		expiry = time.Now().Add(d)
	}
	e.set(e.srv, c, expiry)
	e.logins <- len(e.timers)
	return true
}

func TestExpiries(t *testing.T) {
	e := &expiring{logins: make(chan int)}
	e.srv = must.In(t).Get(server.NewServer(&server.Options{DontListen: true, NoSigs: true, CustomClientAuthentication: e, AuthTimeout: waittest.Timeout.Seconds()}))
	e.srv.Start()
	defer e.srv.Shutdown()
	connect := func() net.Conn {
		conn := must.In(t).Get(e.srv.InProcessConn())
		go io.Copy(io.Discard, conn)
		return conn
	}
	logIn := func(conn net.Conn, lasts string) (timers int) {
		must.In(t).Get(fmt.Fprintf(conn, `CONNECT {"verbose":false,"user":%q}`+"\r\n", lasts))
		return <-e.logins
	}
	allClosed := func() bool { return e.srv.NumClients() == 0 }

	conn := connect()
	if got := [3]int{logIn(conn, "1h"), logIn(conn, "2h"), logIn(conn, "")}; got != [3]int{1, 1, 0} {
		t.Errorf("one connection has %v timers after its logins", got)
	}
	logIn(conn, "1ms")
	waittest.Until(t, "the expiry", allClosed)
	for range 20 {
		conn := connect()
		if timers := logIn(conn, "1h"); timers > 10 {
			t.Fatalf("closed connections keep %d timers", timers)
		}
		must.OK(t, conn.Close())
		waittest.Until(t, "the close", allClosed)
	}
}
