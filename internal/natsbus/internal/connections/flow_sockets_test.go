package connections

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

type fakeSocket struct {
	net.Conn
	roundTrip time.Duration
	limited   bool
}

func (s *fakeSocket) SetReadBuffer(int) error {
	s.limited = true
	return nil
}

func TestFewDistantUploadersKeepTheirBuffers(t *testing.T) {
	b := socketBuffers{roundTrip: func(c net.Conn) time.Duration { return c.(*fakeSocket).roundTrip }}
	upload := func(what string, roundTrip time.Duration, want bool) *fakeSocket {
		s := &fakeSocket{roundTrip: roundTrip}
		if !b.limitNear(s) {
			b.limitExcess(s)
		}
		if s.limited != want {
			t.Fatalf("%s is limited: %t, want %t", what, s.limited, want)
		}
		return s
	}
	const far = 100 * time.Millisecond
	upload("a near connection", time.Millisecond, true)
	var last *fakeSocket
	for range distantUploadersMax {
		last = upload("a distant connection", far, false)
	}
	upload("one more", far, true)
	last.roundTrip = 0
	upload("the successor of a closed one", far, false)
}

// The kernel enlarges the buffer of a fast uploader to megabytes.
func TestUploaderKeepsASmallSocketWhereMemoryIsScarce(t *testing.T) {
	u := NewUploads(2<<20, func() int64 { return 0 })
	u.scarce, u.sockets.roundTrip = true, func(net.Conn) time.Duration { return 0 }
	srv := must.In(t).Get(server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, CustomClientAuthentication: servedLogin{u}}))
	srv.Start()
	defer srv.Shutdown()
	if !srv.ReadyForConnections(waittest.Timeout) {
		t.Fatal("the server has not started")
	}
	nc := connect.NATS(t, srv.ClientURL())
	for range 20 {
		must.OK(t, nc.Publish("k", make([]byte, 1_000_000)))
	}
	must.OK(t, nc.FlushTimeout(waittest.Timeout))
	client := srv.GetClient(must.In(t).Get(nc.GetClientID()))
	must.OK(t, must.In(t).Get(natsx.Socket(client).(syscall.Conn).SyscallConn()).Control(func(fd uintptr) {
		// Linux doubles the size that is set.
		if size := must.In(t).Get(syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)); size > 2*smallSocketBytes {
			t.Errorf("the socket's buffer has %d bytes", size)
		}
	}))
}
