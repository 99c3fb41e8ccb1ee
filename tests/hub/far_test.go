package hub

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// page is a page of the documentation with the cluster's addresses in the place of those that
// it shows.
func page(t *testing.T, path string, replace ...string) string {
	t.Helper()
	text := must.ReadFile(t, filepath.Join("../../docs/reference", path))
	for i := 0; i < len(replace); i += 2 {
		if !strings.Contains(string(text), replace[i]) {
			t.Fatalf("%s does not mention %s", path, replace[i])
		}
	}
	return strings.NewReplacer(replace...).Replace(string(text))
}

// blocks are a page's code blocks in a language, one after the other.
func blocks(t *testing.T, text, language string) string {
	t.Helper()
	var all strings.Builder
	for _, part := range strings.Split(text, "\n```"+language+"\n")[1:] {
		code, _, _ := strings.Cut(part, "\n```")
		all.WriteString(code + "\n\n")
	}
	if all.Len() == 0 {
		t.Fatalf("there is no block of %s", language)
	}
	return all.String()
}

// farSite runs the stock NATS server with the configuration of the page.
func farSite(t *testing.T, c *harness.Cluster) (url string) {
	t.Helper()
	dir, port := t.TempDir(), harness.FreePorts(t, 1)[0]
	text := page(t, "nats-hubs.md", "10.0.0.1:7422", c.Leafs[0], "10.0.0.2:7422", c.Leafs[1], "10.0.0.3:7422", c.Leafs[2], "127.0.0.1:4222", port)
	config := filepath.Join(dir, "far.conf")
	must.WriteFile(t, config, []byte(blocks(t, text, "conf")))
	harness.NewProcess(t, "far", harness.NATSServer(t), "-c", config).Start()
	return "nats://" + port
}

// Whoever watches at a far site gets every change, in order and once, also those that were
// made while the line was down.
func TestFarSite(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	ctx := waittest.Context(t)
	c := harness.Start(t, harness.Options{Fanouts: 2, Doors: true, OwnUsers: true})
	url := farSite(t, c)
	var far *client.Client
	c.Until("the far site", func(ctx context.Context) (ok bool) {
		var err error
		far, err = client.Connect(ctx, url)
		return err == nil
	})
	t.Cleanup(far.Close)
	w, err := far.Watch(ctx, client.Prefix("/far/"))
	must.OK(t, err)
	here := c.Client()
	for i := range 600 {
		if i%200 == 100 { // the leaf node is connected to one of the three
			c.Nodes[i/200].Kill()
		}
		must.OK(t, must.Err(here.Put(ctx, "/far/x", fmt.Append(nil, i))))
		if i%200 == 199 {
			c.Nodes[i/200].Start()
			c.AwaitStatus("it is back", here, i/200, (*kvpb.StatusResponse).GetReady)
		}
	}
	for i := 0; i < 600; {
		r, err := w.Next(ctx)
		must.OK(t, err)
		for _, e := range r.Events {
			if got := string(e.KV.Value); got != fmt.Sprint(i) {
				t.Fatalf("event %d is %s", i, got)
			}
			i++
		}
	}
	if _, err := far.Put(ctx, "/far/answer", []byte("from there")); err != nil {
		t.Error(err)
	}
	cannotPose(t, url)
}

// cannotPose checks that no client of the far site can act as Kvorum to the others.
func cannotPose(t *testing.T, url string) {
	t.Helper()
	refused := make(chan error, 10)
	nc := connect.NATS(t, url, nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refused <- err }))
	for what, try := range map[string]func() error{
		"answer requests": func() error { _, err := nc.SubscribeSync("kv.get.>"); return err },
		"make up events":  func() error { return nc.Publish("kvwatch.far.x", nil) },
	} {
		must.OK(t, errors.Join(try(), nc.Flush()))
		select {
		case err := <-refused:
			if !errors.Is(err, nats.ErrPermissionViolation) {
				t.Error(err)
			}
		case <-time.After(patience):
			t.Errorf("a client can %s", what)
		}
	}
}
