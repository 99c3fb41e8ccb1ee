package natsbus

import (
	"bufio"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// dialBare logs in user 7 without a library. It answers the server's first PING, and further ones
// only if it is alive.
func dialBare(t *testing.T, b *ClientBus, lang string, alive bool) {
	t.Helper()
	c := must.In(t).Get(net.Dial("tcp", b.server.NATS.Addr().String()))
	t.Cleanup(func() { c.Close() })
	must.In(t).Get(fmt.Fprintf(c, `CONNECT {"user":"7","pass":"secret of 7","lang":%q}`+"\r\nPING\r\n", lang))
	lines := bufio.NewScanner(c)
	answer := func() bool {
		for lines.Scan() {
			if lines.Text() == "PING" {
				_, err := c.Write([]byte("PONG\r\n"))
				return err == nil
			}
		}
		return false
	}
	if !answer() { // after two seconds, so the connection is old enough to be checked
		t.Error("the server has sent no PING")
	}
	go func() {
		for alive && answer() {
		}
	}()
}

// At a limit, connections that do not answer make room for a newcomer, and the others stay.
func TestDeadConnectionsMakeRoom(t *testing.T) {
	t.Parallel()
	for _, lang := range []string{"go", ""} { // the server treats them differently
		t.Run("language "+lang, func(t *testing.T) {
			t.Parallel()
			d, outcomes := users("7"), make(chan error, 1000)
			cfg := d.config("a")
			cfg.Login = func(c Credentials) (Client, error) {
				client, err := d.login(c)
				client.Admitted = func(refusal error) { outcomes <- refusal }
				return client, err
			}
			b := startClient(t, cfg)
			b.LimitConnections(func(_ string, open int) bool { return open < 2 })
			dialBare(t, b, lang, true)
			dialBare(t, b, lang, false)
			before := b.Traffic(false)

			var newcomer *nats.Conn
			mustEventually(t, "room for a newcomer", func() bool {
				var err error
				newcomer, err = nats.Connect(b.URL(), as("7"), nats.Timeout(patience))
				return err == nil
			})
			defer newcomer.Close()
			mustEventually(t, "the dead connection closes", func() bool { return b.server.NATS.GetClient(before[1].ID) == nil })
			if b.server.NATS.GetClient(before[0].ID) == nil {
				t.Error("the connection that answers was closed")
			}

			mustEventually(t, "a refusal", func() bool {
				nc, err := nats.Connect(b.URL(), as("7"), nats.Timeout(patience))
				if err == nil { // a client was slow to answer
					nc.Close()
				}
				return err != nil && strings.Contains(err.Error(), "maximum account active connections exceeded")
			})
			var last error
			for len(outcomes) > 0 {
				last = <-outcomes
			}
			if last == nil || !strings.Contains(last.Error(), "the user has reached its limit") {
				t.Errorf("the refused login was reported as %v", last)
			}
		})
	}
}

// After a failover between hubs, the link of the dead one does not keep the user's watches.
func TestDeadLeafLinkIsClosed(t *testing.T) {
	t.Parallel()
	_, b := bystander(t, true)
	links := func(n int) (ids []uint64) {
		mustEventually(t, "a link", func() bool {
			ids = slices.Sorted(slices.Values(leafs.ByPrincipal(b.server.NATS)["7"]))
			return len(ids) == n
		})
		return ids
	}
	far(t, b, "7", nil)
	alive, network := links(1)[0], relay.Start(t, b.cfg.Doors.Leaf, relay.Link{})
	through := &url.URL{Host: network.Address, User: url.UserPassword("7", "secret of 7")}
	natstest.Start(t, &server.Options{LeafNode: server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{{URLs: []*url.URL{through}}}}})
	dead := links(2)[1]

	network.Hang()
	check := b.CheckSilence("7")
	if !slices.Contains(check.Silent(), dead) { // its last bytes may have been under way
		mustEventually(t, "the end of the check", check.Done)
		check = b.CheckSilence("7")
	}
	if !slices.Contains(check.Silent(), dead) {
		t.Fatal("the dead link was not found")
	}
	mustEventually(t, "the dead link closes", func() bool { return b.server.NATS.GetLeafNode(dead) == nil })
	if b.server.NATS.GetLeafNode(alive) == nil {
		t.Error("the link that answers was closed")
	}
}

// Counting many subscriptions lets the connection work in between, and is exact.
func TestTrafficCountsInPieces(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	nc := dial(t, b, as("7"))
	const watches = 32 * natsx.SubjectsPerLock
	messages := make(chan *nats.Msg, 1)
	for i := range watches {
		must.In(t).Get(nc.ChanSubscribe(fmt.Sprint("kvwatch.k", i), messages))
		must.In(t).Get(nc.ChanSubscribe(fmt.Sprint("kvtail.k", i), messages))
	}
	must.OK(t, nc.FlushTimeout(patience))
	for range natsx.Subjects(b.server.NATS.GetClient(must.In(t).Get(nc.GetClientID()))) {
		must.OK(t, nc.FlushTimeout(patience)) // the PONG needs the connection's lock
		break
	}
	for more := range int64(2) {
		if got := b.Traffic(true)[0].Watches; got != watches+more {
			t.Errorf("%d watches, want %d", got, watches+more)
		}
		must.In(t).Get(nc.ChanSubscribe("kvwatch.more", messages))
		must.OK(t, nc.FlushTimeout(patience))
	}
}
