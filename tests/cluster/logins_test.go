package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/crypto/bcrypt"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// crowd is users with a password of their own, and a stock NATS client of each: it gives up
// for good once a server has refused it twice.
type crowd struct {
	names []string
	conns []*nats.Conn
}

func passwordOf(user string) string { return "of " + user }

// addCrowd adds users. Their hashes have the lowest cost: what is tested is who gets in,
// which must not depend on how long a check takes, and a thousand checks at the usual cost
// take a minute.
func addCrowd(t *testing.T, c *harness.Cluster, n int) *crowd {
	t.Helper()
	all := &crowd{conns: make([]*nats.Conn, n)}
	root := clientAs(t, c, 0, "root")
	var changes []*client.AuthChange
	for i := range n {
		name := fmt.Sprintf("user-%04d", i)
		all.names = append(all.names, name)
		hash, err := bcrypt.GenerateFromPassword([]byte(passwordOf(name)), bcrypt.MinCost)
		must.OK(t, err)
		changes = append(changes, client.AddUser(&client.Login{Name: name, PasswordHash: hash}))
		if len(changes) == api.MaxAuthChanges || i == n-1 {
			must.OK(t, must.Err(root.ChangeUsers(bounded(t), changes...)))
			changes = nil
		}
	}
	return all
}

// login connects all, and returns when each has been answered as who it is. The first
// connection may fail while many ask; later ones are up to the client.
func (all *crowd) login(t *testing.T, c *harness.Cluster) {
	t.Helper()
	ctx, began := bounded(t), time.Now()
	var wg sync.WaitGroup
	for i, name := range all.names {
		wg.Go(func() {
			for all.conns[i] == nil {
				nc, err := nats.Connect(strings.Join(c.URLs, ","), nats.UserInfo(name, passwordOf(name)),
					nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
				if err == nil {
					all.conns[i] = nc
					t.Cleanup(nc.Close)
				} else if ctx.Err() != nil || strings.Contains(err.Error(), "uthorization") {
					t.Errorf("%s: %v", name, err)
					return
				}
			}
		})
	}
	wg.Wait()
	if !t.Failed() {
		all.areIn(t, began)
	}
}

// areIn waits until each is answered as who it is, and logs how long that has taken.
func (all *crowd) areIn(t *testing.T, began time.Time) {
	t.Helper()
	ctx := bounded(t)
	var last atomic.Int64
	var wg sync.WaitGroup
	for i, nc := range all.conns {
		wg.Go(func() {
			for {
				once, cancel := context.WithTimeout(ctx, time.Second)
				m, err := nc.RequestWithContext(once, api.SubjectAuthStatus, nil)
				cancel()
				switch {
				case err == nil && strings.Contains(string(m.Data), `"`+all.names[i]+`"`):
					last.Store(int64(time.Since(began)))
					return
				case nc.IsClosed():
					t.Errorf("%s was refused for good: %v", all.names[i], nc.LastError())
					return
				case ctx.Err() != nil:
					t.Errorf("%s is not in: %v", all.names[i], err)
					return
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d clients are in after %v", len(all.conns), time.Duration(last.Load()).Round(time.Millisecond))
}

// logins counts by outcome what the nodes have been asked by who connected.
func logins(t *testing.T, audit string) map[api.Kind]int {
	t.Helper()
	files, err := filepath.Glob(audit + "*")
	must.OK(t, err)
	counts := map[api.Kind]int{}
	for _, file := range files {
		b := must.ReadFile(t, file)
		for line := range strings.Lines(string(b)) {
			var l struct {
				Operation string
				Error     api.Kind
				Lost      int
			}
			if err := json.Unmarshal([]byte(line), &l); err != nil || l.Lost > 0 {
				t.Fatalf("%s: %v", line, err)
			}
			if l.Operation == "connect" {
				counts[l.Error]++
			}
		}
	}
	return counts
}

// steady writes with a client that is logged in, until the returned function is called.
func steady(t *testing.T, cl *client.Client) (stop func()) {
	ctx, cancel := context.WithCancel(bounded(t))
	var wg sync.WaitGroup
	n := 0
	wg.Go(func() {
		for ; ctx.Err() == nil; n++ {
			if _, err := cl.Put(ctx, "/a/steady", []byte(fmt.Sprint(n))); err != nil && ctx.Err() == nil {
				t.Errorf("write %d of a client that was logged in: %v", n, err)
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
		t.Logf("%d writes meanwhile", n)
	}
}

// A thousand clients with different passwords come at once whenever a node ends. All get in
// again, by about one login each, and nobody else notices.
func TestEverybodyLogsInAgain(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	c := startWithUsers(t, harness.Options{NodeFlags: []string{"--audit-log", audit}})
	all := addCrowd(t, c, 1000)
	all.login(t, c)
	cl := connect.Client(t, strings.Join(c.URLs, ","), client.NATS(nats.UserInfo("root", "root")))
	stop := steady(t, cl)
	for i, p := range c.Nodes {
		began := time.Now()
		p.Kill()
		p.Start()
		all.areIn(t, began)
		c.AwaitStatus(p.Name+" to be back", cl, i, (*kvpb.StatusResponse).GetReady)
	}
	stop()
	connections := len(all.conns)
	for _, nc := range all.conns {
		connections += int(nc.Stats().Reconnects)
	}
	asked := logins(t, audit)
	t.Logf("%d connections took %v logins", connections, asked)
	if asked[""] > 2*connections {
		t.Errorf("%d logins for %d connections: passwords are checked for clients that have left", asked[""], connections)
	}
	if n := asked[api.KindLoginFailed]; n > 0 {
		t.Errorf("%d right passwords were refused", n)
	}
}

// Somebody who tries one wrong password after the other, with many connections, keeps nobody
// else out.
func TestFloodOfWrongPasswords(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	c := startWithUsers(t, harness.Options{NodeFlags: []string{"--audit-log", audit}})
	all := addCrowd(t, c, 50)
	stop := steady(t, clientAs(t, c, 0, "root"))
	elsewhere := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	ctx, cancel := context.WithCancel(bounded(t))
	var wg sync.WaitGroup
	for guesser := range 60 {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				nc, err := nats.Connect(c.URLs[guesser%len(c.URLs)], nats.SetCustomDialer(elsewhere), nats.UserInfo("root", fmt.Sprint(guesser, " ", i)))
				if err == nil {
					nc.Close()
					t.Error("a wrong password was accepted")
				}
			}
		})
	}
	c.Until("the first wrong passwords", func(context.Context) bool { return logins(t, audit)[api.KindLoginFailed] > 0 })
	all.login(t, c)
	stop()
	cancel()
	wg.Wait()
	t.Logf("logins: %v", logins(t, audit))
}
