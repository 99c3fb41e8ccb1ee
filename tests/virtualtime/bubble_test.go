package virtualtime

import (
	"net"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
)

// url is never dialled.
const url = "nats://127.0.0.1:1"

// pipes is a server that is its own dialer.
type pipes struct{ *server.Server }

func (p pipes) Dial(string, string) (net.Conn, error) { return p.InProcessConn() }

func (p pipes) option() nats.Option { return nats.SetCustomDialer(p) }

// bubble runs a test in virtual time, with a server.
func bubble(t *testing.T, o *server.Options, test func(*testing.T, pipes)) {
	runtime.GC() // two collections empty the pools of the last bubble
	runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // time stops with the test, so sleeping goroutines must end before
		o.DontListen = true
		test(t, pipes{natstest.Start(t, o)})
	})
}
