package natsbus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A leaf node cannot use its cluster name to write to the routes, however it presents the name.
func TestLeafClusterNameStaysOffRoutes(t *testing.T) {
	const (
		name    = `"cluster":"x\tKV\ty\r\nRMSG\tKV\tkvas.8.kv.get.x\t0\r\n\r\nLS+\tx"`
		connect = `CONNECT {"user":"7","pass":"secret of 7","name":"x","compression":"not supported"%s}` + "\r\n"
		infos   = `INFO {"compression":"off"}` + "\r\nINFO {" + name + "}\r\n"
	)
	plain, named := fmt.Sprintf(connect, ""), fmt.Sprintf(connect, ","+name)
	for what, c := range map[string]struct {
		hello string
		stays bool
	}{
		"in CONNECT":          {hello: named},
		"in a second CONNECT": {hello: plain + named},
		"before the login":    {hello: infos + plain},
		"after the login":     {hello: plain + infos, stays: true},
		"a valid name":        {hello: fmt.Sprintf(connect, `,"cluster":"site"`), stays: true},
	} {
		t.Run(what, func(t *testing.T) {
			d := users("7")
			cfg := d.config("a")
			cfg.Doors.Leaf = harness.FreePorts(t, 1)[0]
			a := startClient(t, cfg)
			b := startClient(t, d.config("b", a.RouteAddress()))
			dial(t, b, as("7")) // b has the principal's accounts too
			heard := make(chan *nats.Msg, 100)
			listen(t, service(t, b), "kvas.8.>", "", heard)
			listen(t, service(t, b), "end", "", heard)
			mustEventually(t, "the route", func() bool { return a.Interest("end") })

			conn, err := net.Dial("tcp", cfg.Doors.Leaf)
			must.OK(t, err)
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(patience))
			io.WriteString(conn, c.hello+"LS+ _INBOX.x\r\nPING\r\n")
			in := bufio.NewScanner(conn)
			for in.Scan() && (!c.stays || in.Text() != "PONG") {
			}
			if stays := in.Text() == "PONG" || errors.Is(in.Err(), os.ErrDeadlineExceeded); stays != c.stays {
				t.Errorf("the link stays open: %v", stays)
			}
			must.OK(t, service(t, a).Publish("end", nil))
			if m := first(t, heard); m.Subject != "end" {
				t.Errorf("the other server got %s", m.Subject)
			}
		})
	}
}

// Every closed route names its server exactly, or the loss of a peer is noticed late.
func TestClosedRoutesNameTheirServer(t *testing.T) {
	a := startClient(t, clientConfig("a", ""))
	b := startClient(t, clientConfig("b", "", a.RouteAddress()))
	mustEventually(t, "the route", func() bool { return b.Routes() == 1 })
	closed := make(chan string, 100)
	b.server.NATS.SetLoggerV2(embedded.NewLog(nil, func(remote string) {
		if remote != "" && len(closed) < cap(closed)/2 {
			closed <- remote
		}
	}), false, false, false)
	a.Close()
	if remote := first(t, closed); remote != "a" {
		t.Errorf("the route to %q has closed", remote)
	}
}
