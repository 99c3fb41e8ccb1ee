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

	"github.com/kvorum/kvorum/internal/admin/diagnosis"
	"github.com/kvorum/kvorum/internal/core/roster"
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
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.>"))
	waittest.Until(t, "the saved positions", func() bool {
		data, _ := os.ReadFile(filepath.Join(c.Nodes[0].Flag("--data-dir"), "leaf-links.json")) // it may not exist yet
		return bytes.Count(data, []byte("connected")) == len(h.Servers)
	})
	put := func(key, value string) int64 { return must.In(t).Get(root.Put(ctx, key, []byte(value))).Revision }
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
		conn := must.In(t).Get(net.Dial("tcp", c.Leafs[0]))
		context.AfterFunc(ctx, func() { conn.Close() })
		must.In(t).Get(fmt.Fprint(conn, `CONNECT {"name":"edge","headers":true}`+"\r\n"+send+"\r\n"))
		for lines := bufio.NewScanner(conn); lines.Text() != until; {
			if !lines.Scan() {
				t.Fatalf("the link has ended before %q: %v", until, lines.Err())
			}
			if lines.Text() == "PING" {
				must.In(t).Get(fmt.Fprint(conn, "PONG\r\n"))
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

// The link knows only the last node, which is the only one with a leaf port.
func TestLinkReturnsToARebuiltNode(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Fanouts: 1, OwnUsers: true})
	node, cl := c.Nodes[2], c.ClientOf(0)
	c.Leafs = harness.FreePorts(t, 1)
	node.Restart("--leaf-listen", c.Leafs[0])
	h := hubtest.Start(t, hubtest.Options{Servers: 1, Stores: []hubtest.Store{{Cluster: c}}, Config: steady})
	nc := h.Conn(hubtest.App, 0)
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.db"))
	must.OK(t, nc.Flush())
	waittest.Until(t, "the link's position at another node", func() bool {
		_, err := os.Stat(filepath.Join(c.Nodes[0].Flag("--data-dir"), "leaf-links.json"))
		return err == nil
	})
	harness.Wipe(node)
	c.AwaitPut("the failover", cl, "/db", []byte("old"))
	c.AwaitPut("the second put", cl, "/db", []byte("new"))
	node.Start()
	if got := string(must.In(t).Get(sub.NextMsgWithContext(ctx)).Data); got != "new" {
		t.Fatalf("the subscriber has got %q", got)
	}

	// The node has the next write, but lacks the link's position, and the link returns before the routes do.
	h.Servers[0].Signal(syscall.SIGSTOP)
	node.Restart()
	c.AwaitPut("the restart", c.ClientOf(2), "/db", []byte("newest"))
	node.Terminate()
	must.OK(t, os.RemoveAll(filepath.Join(node.Flag("--data-dir"), "leaf-links.json")))
	for _, other := range c.Nodes[:2] {
		other.Signal(syscall.SIGSTOP)
	}
	node.Start()
	h.Servers[0].Signal(syscall.SIGCONT)
	request(ctx, t, nc, api.SubjectStatus, "")
	for _, other := range c.Nodes[:2] {
		other.Signal(syscall.SIGCONT)
	}
	for got := ""; got != "newest"; { // the last one may be repeated
		got = string(must.In(t).Get(sub.NextMsgWithContext(ctx)).Data)
	}
}
