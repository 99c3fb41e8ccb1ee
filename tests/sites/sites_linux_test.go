package sites

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// isolated reports whether the test has a network namespace of its own. If not, it runs the test again in one.
func isolated(t *testing.T) bool {
	if !network.CanShape() {
		t.Skip("needs root and /dev/net/tun")
	}
	return harness.Isolated(t)
}

// node is a kvorum-node on a host of its own.
type node struct {
	process.Node
	*process.Process
	host *network.Host
}

func (n *node) url() string { return "nats://" + n.Listen }

// sites are three voters and a standby. The test's clients are near all of them.
type sites struct {
	t       *testing.T
	dir     string
	net     *network.Network
	voters  []*node
	standby *node
}

// startSites starts the voters. The standby is left to the test.
func startSites(t *testing.T, flags ...string) *sites {
	s := &sites{t: t, dir: t.TempDir(), net: must.In(t).Get(network.New())}
	must.WriteFile(t, filepath.Join(s.dir, "secret"), "a-secret-of-this-test-alone")
	var founders []process.Node
	for i := range 3 {
		s.voters = append(s.voters, s.add(fmt.Sprint("node-", i+1)))
		founders = append(founders, s.voters[i].Node)
	}
	for _, n := range s.voters {
		n.Process.Args = append(n.Node.Args(founders, founders), flags...)
		must.OK(t, n.Start())
	}
	s.standby = s.add("far-1")
	s.standby.Process.Args = append(s.standby.JoinArgs([]string{s.voters[0].url(), s.voters[1].url()}), "--standby")
	return s
}

func (s *sites) add(name string) *node {
	h := must.In(s.t).Get(s.net.Add(name))
	n := &node{host: h, Node: process.Node{
		Name: name, DataDir: filepath.Join(s.dir, name), SecretFile: filepath.Join(s.dir, "secret"),
		Listen: h.Address + ":4222", PeerListen: h.Address + ":7000", RouteListen: h.Address + ":6222",
	}}
	n.Process = &process.Process{
		Path: filepath.Join(harness.Bin(), "kvorum-node"), LogFile: filepath.Join(s.t.ArtifactDir(), name+".log"),
		Launch: func(cmd *exec.Cmd) error {
			return s.net.Inside(h, cmd.Start)
		},
	}
	s.t.Cleanup(func() {
		n.Kill()
		if s.t.Failed() {
			s.t.Logf("%s, last lines of its log:\n%s", name, process.Tail(n.Log(), 25))
		}
	})
	return n
}

// link sets the connection between the sites.
func (s *sites) link(l network.Link) {
	for _, n := range s.voters {
		must.OK(s.t, s.net.Shape(n.host, s.standby.host, l))
	}
}

func (s *sites) connect(nodes ...*node) (c *client.Client) {
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.url())
	}
	waittest.Until(s.t, "a connection", func() bool {
		var err error
		c, err = client.Connect(s.t.Context(), strings.Join(urls, ","))
		return err == nil
	})
	s.t.Cleanup(func() { c.Close() })
	return c
}

// awaitReady waits until a node serves linearizable reads.
func (s *sites) awaitReady(n *node) {
	c := s.connect(n)
	waittest.Until(s.t, n.Name+" to be ready", func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), statusTimeout)
		defer cancel()
		status, err := c.StatusOf(ctx, n.Name)
		return err == nil && status.Ready
	})
}

// awaitVoterLog waits until one of the voters has logged a text.
func (s *sites) awaitVoterLog(text string) {
	waittest.Until(s.t, "a voter to log "+text, func() bool {
		return strings.Contains(s.voters[0].Log()+s.voters[1].Log()+s.voters[2].Log(), text)
	})
}
