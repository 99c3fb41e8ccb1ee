package relay

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// pipe connects through the relay in memory, which works with virtual time.
func pipe(r *Relay) (client, server net.Conn) {
	c := &Conn{relay: r}
	client, c.client = net.Pipe()
	server, c.server = net.Pipe()
	r.add(c)
	go c.forward(Up, c.client, c.server)
	go c.forward(Down, c.server, c.client)
	return client, server
}

func TestConnectionsShareTheLink(t *testing.T) {
	link := Link{RoundTrip: 800 * time.Millisecond, UpBytesPerSecond: Mbit, DownBytesPerSecond: 4 * Mbit}
	data := bytes.Repeat([]byte("01234"), Mbit/5)
	for d, want := range map[Direction]time.Duration{Up: 2400 * time.Millisecond, Down: 900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			r := &Relay{link: link, filter: Filter{ReadFrame: readAvailable}}
			began := time.Now()
			var transfers sync.WaitGroup
			for range 2 {
				from, to := pipe(r)
				if d == Down {
					from, to = to, from
				}
				transfers.Go(func() {
					from.Write(data)
					from.Close()
				})
				transfers.Go(func() {
					if got, _ := io.ReadAll(to); !bytes.Equal(got, data) {
						t.Errorf("direction %d: received %d bytes that differ from the %d sent", d, len(got), len(data))
					}
				})
			}
			transfers.Wait()
			if took := time.Since(began); took != want || r.Bytes(d) != 2*Mbit {
				t.Errorf("direction %d: %d bytes in %v, want %d in %v", d, r.Bytes(d), took, 2*Mbit, want)
			}
		})
	}
}

func TestHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Relay{filter: Filter{ReadFrame: readAvailable}}
		client, server := pipe(r)
		r.Hang()
		must.In(t).Get(server.Write([]byte("lost")))
		server.Close()
		began := time.Now()
		time.AfterFunc(time.Hour, func() { r.SetCut(true) })
		if got, _ := io.ReadAll(client); len(got) > 0 || time.Since(began) != time.Hour {
			t.Errorf("received %q, and the end after %v", got, time.Since(began))
		}
	})
}
