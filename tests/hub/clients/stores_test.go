package clients

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	mustconnect "github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

func TestMain(m *testing.M) { harness.Main(m) }

// timeout ends what would never finish.
const timeout = 3 * time.Minute

func connect(t *testing.T, hub *hubtest.Hub, prefix string) *client.Client {
	t.Helper()
	return mustconnect.Client(t, hub.URL(hubtest.App), client.SubjectPrefix(prefix), client.NATS(hub.Login(hubtest.App)))
}

// run runs one of the programs with further environment variables, and returns all its output.
func run(t *testing.T, env []string, program string, args ...string) (string, error) {
	t.Helper()
	cmd := harness.Command(t, program, args...)
	cmd.Env = append(append(os.Environ(), "KVORUM_CLI_TIMEOUT=1m"), env...)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// next returns the key and value of a watch's next event.
func next(t *testing.T, w *client.Watcher) string {
	t.Helper()
	r, err := w.Next(waittest.Context(t))
	must.OK(t, err)
	return r.Events[0].KV.Key + "=" + string(r.Events[0].KV.Value)
}

// The stores have the same node names and cluster token, as two installations with defaults do.
func TestStoresShareNothing(t *testing.T) {
	t.Parallel()
	storeA := harness.Start(t, harness.Options{Nodes: 3, Fanouts: 1, Doors: true})
	storeB := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true})
	hub := hubtest.Start(t, hubtest.Options{Servers: 1, Stores: []hubtest.Store{{Cluster: storeA, Prefix: "a"}, {Cluster: storeB, Prefix: "eu.b"}}})
	ctx := waittest.Context(t)
	a := connect(t, hub, "a")
	b := client.New(a.Conn(), client.SubjectPrefix("eu.b.")) // one connection serves both
	defer b.Close()
	put := func(c *client.Client, key, value string) int64 {
		t.Helper()
		r, err := c.Put(ctx, key, []byte(value))
		must.OK(t, err)
		return r.Revision
	}

	watchA, err := a.Watch(ctx, client.Prefix("/app/"))
	must.OK(t, err)
	watchB, err := b.Watch(ctx, client.Prefix("/app/"))
	must.OK(t, err)
	before, err := b.Range(ctx, client.All())
	must.OK(t, err)
	put(a, "/app/key", "a1")
	put(a, "/app/key", "a2")
	if _, err := b.Get(ctx, "/app/key"); !errors.Is(err, client.ErrNotFound) {
		t.Fatalf("b has a key of a: %v", err)
	}
	if revision := put(b, "/app/key", "b1"); revision != before.Revision+1 {
		t.Errorf("writes to a moved the revision of b from %d to %d", before.Revision, revision-1)
	}
	put(a, "/app/key", "a3")
	got := strings.Join([]string{next(t, watchA), next(t, watchA), next(t, watchA), next(t, watchB)}, " ")
	if want := "/app/key=a1 /app/key=a2 /app/key=a3 /app/key=b1"; got != want {
		t.Errorf("events %s, want %s", got, want)
	}

	lease, err := a.GrantLease(ctx, time.Hour)
	must.OK(t, err)
	if _, err := b.Put(ctx, "/leased", nil, client.WithLease(lease.ID)); !errors.Is(err, client.ErrLeaseNotFound) {
		t.Errorf("b accepts a lease of a: %v", err)
	}
	for prefix, want := range map[string]string{"a": "a3", "eu.b": "b1"} {
		if out, err := run(t, nil, "kvorum", "--server", hub.URL(hubtest.App), "--subject-prefix", prefix, "get", "/app/key"); err != nil || out != want {
			t.Errorf("kvorum get with prefix %s: %q, %v, want %q", prefix, out, err, want)
		}
	}

	// a loses its quorum.
	storeA.Nodes[1].Kill()
	storeA.Nodes[2].Kill()
	refused := make(chan error, 1)
	go func() {
		brief, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err := a.Get(brief, "/app/key")
		refused <- err
	}()
	for waiting := true; waiting; {
		put(b, "/app/key", "b2")
		if got := next(t, watchB); got != "/app/key=b2" {
			t.Fatalf("event %s of b while a has no quorum", got)
		}
		select {
		case err := <-refused:
			waiting = false
			if err == nil {
				t.Error("a answers without a quorum")
			}
		case <-time.After(100 * time.Millisecond): // bounds the load
		}
	}
}

func TestInvalidPrefixSendsNothing(t *testing.T) {
	t.Parallel()
	direct := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1}).Client()
	ctx := waittest.Context(t)
	before, err := direct.Range(ctx, client.All())
	must.OK(t, err)
	// With this prefix, a get would be a valid put.
	c := client.New(direct.Conn(), client.SubjectPrefix("kv.put"))
	defer c.Close()
	_, errGet := c.Get(ctx, "/key")
	_, errWatch := c.Watch(ctx, client.All())
	_, errConnect := client.Connect(ctx, direct.Conn().ConnectedUrl(), client.SubjectPrefix("kv.put"))
	for _, err := range []error{errGet, errWatch, errConnect} {
		if !errors.Is(err, client.ErrBadRequest) || !strings.Contains(err.Error(), "subject prefix") {
			t.Errorf("%v, want an error about the prefix", err)
		}
	}
	if all, err := direct.Range(ctx, client.All()); err != nil || all.Revision != before.Revision {
		t.Errorf("the store has changed: %v, %v", all, err)
	}
}
