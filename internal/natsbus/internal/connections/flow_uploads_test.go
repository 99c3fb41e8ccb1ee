package connections

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// turnLogin makes each client wait for one turn, at its first large message.
type turnLogin struct{ uploads *Uploads }

func (l turnLogin) Check(c server.ClientAuthentication) bool {
	conn := &uploader{uploads: l.uploads, client: c}
	natsx.InterceptReads(c, func(m natsx.Partial) int {
		if m.Size() > fair.LargeBytes && conn.turn == nil {
			conn.turn = conn.begin(m)
		}
		return smallReadBytes
	})
	return true
}

// The pongs of a client wait behind its large message.
func TestUploaderNeedNotAnswerPingsUntilItsTurn(t *testing.T) {
	t.Parallel()
	const size, pingsMax = 100_000, 100
	u := NewUploads(size, func() int64 { return 0 })
	turn := u.turns.TryBegin(fair.Sender{}, size)
	turn.Arrived(size)
	srv := must.In(t).Get(server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, CustomClientAuthentication: turnLogin{u},
		PingInterval: 15 * time.Millisecond, MaxPingsOut: pingsMax,
	}))
	srv.Start()
	defer srv.Shutdown()
	defer turn.End()
	if !srv.ReadyForConnections(waittest.Timeout) {
		t.Fatal("the server has not started")
	}
	conn := must.In(t).Get(net.Dial("tcp", srv.Addr().String()))
	defer conn.Close()
	must.OK(t, conn.SetDeadline(time.Now().Add(waittest.Timeout)))
	lines := bufio.NewScanner(conn)
	lines.Scan() // INFO
	must.In(t).Get(fmt.Fprintf(conn, "CONNECT {\"verbose\":false}\r\nPUB k %d\r\nvalue", size))
	for i := range pingsMax + 2 {
		if !lines.Scan() || lines.Text() != "PING" {
			t.Fatalf("after %d pings: %q, %v", i, lines.Text(), lines.Err())
		}
	}
	turn.End()
	for lines.Scan() && lines.Text() == "PING" {
	}
	if !strings.Contains(lines.Text(), "Stale Connection") {
		t.Errorf("a client that is silent after its turn got %q, %v", lines.Text(), lines.Err())
	}
}

// servedLogin serves only the subject "served".
type servedLogin struct{ uploads *Uploads }

func (l servedLogin) Check(c server.ClientAuthentication) bool {
	throttle := newPublishers(1<<20, func() int64 { return 0 }).Of(c, "")
	l.uploads.Limit(c, Owner{}, throttle, func(subject string) bool { return subject == "served" })
	return true
}

func TestOnlyServedRequestsKeepTheirTurns(t *testing.T) {
	const size = 100_000
	u := NewUploads(100*size, func() int64 { return 0 })
	defer u.unanswered.poll(time.Now().Add(time.Hour)) // releases what is left, which ends the polling
	srv := must.In(t).Get(server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, CustomClientAuthentication: servedLogin{u}}))
	srv.Start()
	defer srv.Shutdown()
	if !srv.ReadyForConnections(waittest.Timeout) {
		t.Fatal("the server has not started")
	}
	for want, subject := range []string{"misaddressed", "served"} {
		nc := connect.NATS(t, srv.ClientURL())
		must.In(t).Get(nc.SubscribeSync("inbox"))
		must.OK(t, nc.PublishRequest(subject, "inbox", make([]byte, size)))
		must.OK(t, nc.Flush())
		must.OK(t, nc.Flush()) // the turn is handed over before the next read
		u.unanswered.mu.Lock()
		got := len(u.unanswered.requests)
		u.unanswered.mu.Unlock()
		if got != want {
			t.Errorf("%d requests have a turn after one on %s, want %d", got, subject, want)
		}
	}
}
