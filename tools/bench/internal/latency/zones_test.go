package latency

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// echoes returns a relay in front of an echo server in each of three zones. The test's process is in zone 0.
func echoes(t *testing.T, roundTrip time.Duration) (r *Relay, fronts []string) {
	r, err := New(roundTrip)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(r.Close)
	r.Locate(0, os.Getpid)
	var addresses []string
	for range 3 {
		server, err := net.Listen("tcp", "127.0.0.1:0")
		must.OK(t, err)
		t.Cleanup(func() { server.Close() })
		addresses = append(addresses, server.Addr().String())
		go func() {
			c, err := server.Accept()
			if err == nil {
				_, _ = io.Copy(c, c)
				c.Close()
			}
		}()
	}
	fronts, err = r.Front(addresses)
	must.OK(t, err)
	return r, fronts
}

func dial(t *testing.T, address string) net.Conn {
	c, err := net.Dial("tcp", address)
	must.OK(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// ping sends one byte and waits for its echo.
func ping(c net.Conn, timeout time.Duration) error {
	b := []byte{1}
	_, err := c.Write(b)
	if err != nil {
		return err
	}
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err = c.Read(b)
	return err
}

func TestNoDelayWithinAZone(t *testing.T) {
	_, fronts := echoes(t, 3*time.Minute)
	must.OK(t, ping(dial(t, fronts[0]), time.Minute))
}

func TestIsolate(t *testing.T) {
	// The test connects from zone 0, so isolating that zone cuts its connections to both other zones.
	for isolated, silent := range [][]bool{{false, true, true}, {false, true, false}} {
		t.Run(fmt.Sprint("zone ", isolated), func(t *testing.T) {
			r, fronts := echoes(t, 0)
			var conns []net.Conn
			for _, front := range fronts {
				c := dial(t, front)
				must.OK(t, ping(c, time.Minute))
				conns = append(conns, c)
			}
			r.Isolate(isolated)
			for zone, c := range conns {
				if !silent[zone] {
					must.OK(t, ping(c, time.Minute))
					continue
				}
				err := ping(c, 50*time.Millisecond)
				if !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("zone %d: got %v, want a timeout on an open connection", zone, err)
				}
			}
		})
	}
}
