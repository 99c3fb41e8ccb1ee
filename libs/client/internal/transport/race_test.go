package transport

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

// scriptedDialer answers each dial with the next of its functions, whichever address the random order has put there.
type scriptedDialer struct {
	mu        sync.Mutex
	script    []func() (net.Conn, error)
	addresses []string
}

func (s *scriptedDialer) Dial(_, address string) (net.Conn, error) {
	s.mu.Lock()
	dial := s.script[min(len(s.addresses), len(s.script)-1)]
	s.addresses = append(s.addresses, address)
	s.mu.Unlock()
	return dial()
}

func TestFirstConnection(t *testing.T) {
	const urls = "app:right@127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"
	accepts := natstest.Start(t, &server.Options{Username: "app", Password: "right"}).InProcessConn
	refuses := natstest.Start(t, &server.Options{Username: "app", Password: "other"}).InProcessConn
	dead := func() (net.Conn, error) {
		<-t.Context().Done()
		return nil, net.ErrClosed
	}
	var hanging sync.WaitGroup
	hung := func() (net.Conn, error) {
		near, far := net.Pipe()
		hanging.Go(func() { _, _ = io.Copy(io.Discard, far) })
		return near, nil
	}
	closed := func() (net.Conn, error) { return nil, errRefused }
	connect := func(options []nats.Option, script ...func() (net.Conn, error)) (*Conn, *scriptedDialer, error) {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
		defer cancel()
		d := &scriptedDialer{script: script}
		options = append([]nats.Option{nats.SetCustomDialer(d), nats.Timeout(time.Hour)}, options...)
		c, err := Connect(ctx, urls, Config{NATS: options, GivenOnly: true, Timeout: waittest.Timeout})
		if err == nil {
			t.Cleanup(func() { c.Close() })
		}
		return c, d, err
	}

	t.Run("silent addresses are passed over", func(t *testing.T) {
		c, _, err := connect(nil, dead, hung, accepts)
		must.OK(t, err)
		if got := c.nc.Servers(); len(got) != 3 {
			t.Errorf("the pool is %v", got)
		}
		hanging.Wait() // the connection to the hung server is closed
	})
	t.Run("one refusal does not end the search", func(t *testing.T) {
		_, _, err := connect(nil, refuses, hung, accepts)
		must.OK(t, err)
	})
	t.Run("other failures hide no refusal", func(t *testing.T) {
		_, _, err := connect([]nats.Option{nats.Timeout(time.Second)}, refuses, hung, closed)
		if api.KindOf(err) != api.KindLoginFailed {
			t.Errorf("got %v", err)
		}
	})
	t.Run("DontRandomize keeps the order", func(t *testing.T) {
		c, d, err := connect([]nats.Option{nats.DontRandomize()}, closed, accepts)
		must.OK(t, err)
		if !slices.Equal(d.addresses, []string{"127.0.0.1:1", "127.0.0.1:2"}) || c.nc.ConnectedUrl() != "nats://app:right@127.0.0.1:2" {
			t.Errorf("dialed %v, and connected to %s", d.addresses, c.nc.ConnectedUrl())
		}
	})
}
