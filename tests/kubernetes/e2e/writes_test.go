package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// connect returns a client like one inside the cluster, which connects to the Service.
func (k *kubelet) connect(opts ...nats.Option) *client.Client {
	k.t.Helper()
	opts = append(opts, nats.SetCustomDialer(k), nats.SkipHostLookup())
	cl, err := client.Connect(k.t.Context(), "nats://kvorum."+k.namespace+".svc:4222", client.NATS(opts...), client.Timeout(time.Minute))
	must.OK(k.t, err)
	k.t.Cleanup(cl.Close)
	return cl
}

// Dial implements nats.CustomDialer. It resolves the names of the Service and of the nodes.
func (k *kubelet) Dial(network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	name, _, _ := strings.Cut(host, ".")
	var ip string
	k.locked(func() {
		for _, p := range k.running {
			endpoint := p.Labels["app.kubernetes.io/component"] == "node" && p.terminating.Err() == nil
			if name == p.Name || host == p.address.String() || name == "kvorum" && endpoint {
				ip = p.address.String()
			}
		}
	})
	if ip == "" {
		return nil, errors.New("no pod has the name " + host)
	}
	return net.DialTimeout(network, net.JoinHostPort(ip, port), time.Second)
}

// writes continue until they are checked.
type writes struct {
	t      *testing.T
	cl     *client.Client
	cancel context.CancelFunc
	wait   sync.WaitGroup
	acked  [2]atomic.Int64 // the number of each writer's keys
	// outage is set while the test keeps the quorum down, for longer than a client repeats a write.
	outage atomic.Bool
}

func startWrites(t *testing.T, cl *client.Client) *writes {
	ctx, cancel := context.WithCancel(context.Background())
	w := &writes{t: t, cl: cl, cancel: cancel}
	for i := range w.acked {
		w.wait.Go(func() {
			for ; ctx.Err() == nil; wait.Sleep(ctx, 50*time.Millisecond) {
				n := w.acked[i].Load()
				// The client retries until it has an answer, and the write takes effect once.
				patient, done := context.WithTimeout(ctx, patience)
				_, err := cl.Put(patient, key(i, n), []byte(fmt.Sprint(n)), client.IfRevision(0))
				for api.KindOf(err) == api.KindTimeout && w.outage.Load() && patient.Err() == nil {
					_, err = cl.Put(patient, key(i, n), []byte(fmt.Sprint(n))) // the key may exist
				}
				done()
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("%s: %v", key(i, n), err)
					}
					return
				}
				w.acked[i].Add(1)
			}
		})
	}
	t.Cleanup(func() { cancel(); w.wait.Wait() })
	return w
}

func key(writer int, n int64) string { return fmt.Sprintf("/writes/%d/%08d", writer, n) }

// awaitProgress waits until each writer has written more.
func (w *writes) awaitProgress() {
	w.t.Helper()
	for i := range w.acked {
		want := w.acked[i].Load() + 20
		eventually(w.t, "writes continue", func(context.Context) error {
			if n := w.acked[i].Load(); n < want && !w.t.Failed() {
				return fmt.Errorf("writer %d is at %d", i, n)
			}
			return nil
		})
	}
}

// check stops the writers. Every acknowledged write must exist.
func (w *writes) check() {
	w.t.Helper()
	w.cancel()
	w.wait.Wait()
	stored := map[string]string{}
	for kv, err := range w.cl.List(w.t.Context(), client.Prefix("/writes/")) {
		must.OK(w.t, err)
		stored[kv.Key] = string(kv.Value)
	}
	for i := range w.acked {
		for n := range w.acked[i].Load() {
			if got, ok := stored[key(i, n)]; got != fmt.Sprint(n) {
				w.t.Fatalf("%s was acknowledged, and is %q (%v)", key(i, n), got, ok)
			}
		}
	}
	w.t.Log("acknowledged writes, all present:", len(stored))
}
