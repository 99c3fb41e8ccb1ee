package manual

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const alicePassword = "the-password-of-alice"

// A stock client has its password from the start, and writes all the time. It is restarted once, when the guide gives it the CA.
func TestSecuringARunningCluster(t *testing.T) {
	l := newLab(t, "admin", "node-1", "node-2", "node-3")
	l.installWithoutTLS(`echo "allow-anonymous = true" | tee -a /etc/kvorum/node.conf >>/etc/kvorum/etcd.conf`)
	l.do("kvorum put /db/primary 10.0.0.6", "node-1")
	w := &stockWriter{lab: l}
	stop := w.start()

	anyRevision := newMask(`^\d+$`, "REVISION")
	security := l.open("docs/operate/security.md", anyRevision).
		replacing("head -c 24 /dev/urandom | base64 > alice.password", "echo "+alicePassword+" > alice.password")

	security.follow("1. Certificates")
	for range 4 { // until TLS is optional
		security.followNext("2. TLS")
	}
	w.awaitProgress()
	l.do("kvorum clients --plain --limit 100 | grep 'without TLS, stock-writer'", "admin")
	stop()
	stop = w.start(nats.RootCAs(filepath.Join(l.homes, "admin/certs/ca.crt")))
	l.do("if kvorum clients --plain --limit 100 | grep stock-writer; then false; fi", "admin")
	security.follow("2. TLS", "3. Users")
	w.awaitProgress()
	stop()
	l.do(fmt.Sprintf(`test "$(kvorum list /db/load/ --count)" = %d`, w.written.Load()), "admin")

	// The fan-outs and the gateway work with their new settings, and the console has started.
	l.do("kvorum --user alice --password-file alice.password watch /db/ --from 3 --limit 1", "admin")
	l.do(`until kvorum-etcd --config /etc/kvorum/etcd.conf --check; do sleep 0.2; done; kill -0 $(</run/kvorum-console.pid)`, "node-3")
}

// stockWriter puts one key after the other with nats.go on the machine admin, and repeats each put until it is acknowledged.
type stockWriter struct {
	*lab
	written atomic.Int64
}

func (w *stockWriter) Dial(_, address string) (net.Conn, error) { return w.dialer("admin")(address) }

// start connects with the default options for reconnecting. The function stop returns once the current put has succeeded.
func (w *stockWriter) start(options ...nats.Option) (stop func()) {
	w.t.Helper()
	options = append(options, nats.UserInfo("alice", alicePassword), nats.Name("stock-writer"), nats.SetCustomDialer(w))
	nc := must.In(w.t).Get(nats.Connect("10.0.0.1,10.0.0.2,10.0.0.3", options...))
	running, cancel := context.WithCancel(w.t.Context())
	ended := make(chan error, 1)
	go func() {
		defer nc.Close()
		var err error
		for err == nil && wait.Sleep(running, 10*time.Millisecond) {
			err = w.put(nc)
		}
		ended <- err
	}()
	return func() {
		cancel()
		must.OK(w.t, <-ended)
	}
}

func (w *stockWriter) put(nc *nats.Conn) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), waittest.Timeout)
	defer cancel()
	return wait.Retry(ctx, 100*time.Millisecond, func() error {
		reply, err := nc.Request(fmt.Sprint("kv.put.db.load.", w.written.Load()), []byte("value"), 2*time.Second)
		if err != nil {
			return err
		}
		if refusal := api.ParseError(reply.Header, reply.Data); refusal != nil {
			return refusal
		}
		w.written.Add(1)
		return nil
	})
}

func (w *stockWriter) awaitProgress() {
	w.t.Helper()
	before := w.written.Load()
	waittest.Until(w.t, "further writes", func() bool { return w.written.Load() > before+1 })
}
