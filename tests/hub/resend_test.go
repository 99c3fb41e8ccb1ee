package hub

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/programs/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/core/roster"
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
	must.OK(t, must.Err(root.Delete(ctx, "/app/gone"))) // not its newest delete
	put("/app/gone", "again")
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

// The first link ends with its handshake. The second one subscribes, and stops answering once it has got an event.
func TestResendAfterABriefLinkIsReportedWhenStuck(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	c.AwaitVersion(1, roster.Version)
	link := func(send, until string) net.Conn {
		conn := must.Get(net.Dial("tcp", c.Leafs[0]))
		context.AfterFunc(ctx, func() { conn.Close() })
		must.Get(fmt.Fprint(conn, `CONNECT {"name":"edge","headers":true}`+"\r\n"+send+"\r\n"))
		for lines := bufio.NewScanner(conn); lines.Text() != until; {
			if !lines.Scan() {
				t.Fatalf("the link has ended before %q: %v", until, lines.Err())
			}
			if lines.Text() == "PING" {
				must.Get(fmt.Fprint(conn, "PONG\r\n"))
			}
		}
		return conn
	}
	link("PING", "PONG").Close()
	cl := c.Client()
	must.OK(t, must.Err(cl.Put(ctx, "/a", []byte("missed"))))
	defer link("LS+ kvwatch.a", "missed").Close()
	c.Nodes[0].AwaitLog("a leaf link is stuck catching up")
	waittest.Until(t, "the verdict", func() bool {
		all, err := cl.StatusAll(ctx)
		return err == nil && strings.Contains(fmt.Sprint(diagnosis.Judge(diagnosis.Observe(ctx, cl, all))), "the subscribers of node-1 have waited")
	})
}
