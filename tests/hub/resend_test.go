package hub

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// A subscriber behind a link ends on the newest event of each key that changed while the link was down, and sees no other keys.
// The only node restarts, so it has the link's position from its disk.
func TestReturningLinkGetsTheNewestEvents(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	root := c.EnableUsers(client.AddUser(&client.Login{Name: "hub", Password: "p"}), client.AddRole("app"),
		client.GrantSpan("app", client.MayReadWrite, client.Prefix("/app/")), client.GrantRole("hub", "app"))
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Login: "hub:p"}}, Config: steady})
	nc := h.Conn(hubtest.App, 0)
	sub := must.Get(nc.SubscribeSync("kvwatch.>"))
	waittest.Until(t, "the saved positions", func() bool {
		data, _ := os.ReadFile(filepath.Join(c.Nodes[0].Flag("--data-dir"), "leaf-links.json")) // it may not exist yet
		return bytes.Count(data, []byte("connected")) == len(h.Servers)
	})
	put := func(key, value string) int64 { return must.Get(root.Put(ctx, key, []byte(value))).Revision }
	for _, s := range h.Servers {
		s.Signal(syscall.SIGSTOP)
	}
	c.Nodes[0].Restart()
	c.AwaitPut("the restart", root, "/app/compacted", []byte("kept"))
	put("/app/gone", "old")
	put("/app/twice", "old")
	must.OK(t, must.Err(root.Compact(ctx, put("/secret", "1"), true)))
	put("/app/twice", "new")
	put("/secret", "2")
	must.OK(t, must.Err(root.Delete(ctx, "/app/gone")))
	must.OK(t, must.Err(root.Defragment(ctx, c.Nodes[0].Name)))
	h.Servers[0].Signal(syscall.SIGCONT)
	for _, want := range []string{"put kvwatch.app.compacted kept", "put kvwatch.app.twice new", "delete kvwatch.app.gone "} {
		m, err := sub.NextMsgWithContext(ctx)
		must.OK(t, err)
		if got := fmt.Sprintf("%s %s %s", m.Header.Get(api.HeaderEvent), m.Subject, m.Data); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}
