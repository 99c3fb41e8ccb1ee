package harness

import (
	"net"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// SlowLine is the address of a line to a server, host:port, by which so many bytes reach
// a client in a second. It keeps next to nothing that is under way.
func SlowLine(t testing.TB, server string, bytesPerSecond int) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go slowly(client, server, bytesPerSecond)
		}
	}()
	return l.Addr().String()
}

func slowly(client net.Conn, address string, bytesPerSecond int) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	_ = server.(*net.TCPConn).SetReadBuffer(64 << 10) // else the kernel takes all at once
	go func() {
		defer server.Close()
		pass(client, server, 0)
	}()
	pass(server, client, bytesPerSecond)
}

// pass ends with either connection. 0 is as fast as it goes.
func pass(from, to net.Conn, bytesPerSecond int) {
	for buf := make([]byte, 32<<10); ; {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
		if bytesPerSecond > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(bytesPerSecond)) // is the line
		}
	}
}
