package cluster

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

const publicSecret = "../../deploy/cluster.secret"

// onAllInterfaces returns the flag with which other machines could reach a node.
func onAllInterfaces(node *harness.Process) string {
	return "--listen=" + strings.Replace(node.Flag("--listen"), "127.0.0.1", "0.0.0.0", 1)
}

func wantExit(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	must.Equal(t, p.Wait(), svc.ExitUsage)
	p.AwaitLog(text)
}

func TestUpgradeOfAnOpenClusterStops(t *testing.T) {
	t.Parallel()
	previous := harness.OldRelease(t, 9)
	c := harness.StartFrom(t, previous, harness.Options{Nodes: 1})
	node := c.Nodes[0]
	node.With(onAllInterfaces(node))
	harness.RestartFrom(harness.Bin(), node)
	wantExit(t, node, "allow-anonymous = true")

	node.From(previous)
	node.Start()
	c.AwaitPut("a write after the rollback", c.Client(), "/a", nil)

	node.With("--allow-anonymous")
	harness.RestartFrom(harness.Bin(), node)
	c.AwaitVersion(1, roster.Version)

	node.Terminate()
	node.Restart("--allow-anonymous=false")
	c.AwaitPut("a write in protected mode", c.Client(), "/a", nil)
}

func TestUpgradeOfAClusterWithUsersContinues(t *testing.T) {
	t.Parallel()
	c := harness.StartFrom(t, harness.OldRelease(t, 9), harness.Options{Nodes: 1})
	root, node := c.EnableUsers(), c.Nodes[0]
	node.With(onAllInterfaces(node))
	harness.RestartFrom(harness.Bin(), node)
	c.AwaitPut("a write after the upgrade", root, "/a", nil)
}

// A new cluster passes through the earlier cluster versions, and a node may restart meanwhile. Its data then differs from that of an
// earlier release only by the marker.
func TestNewNodeRestartsInProtectedMode(t *testing.T) {
	t.Parallel()
	c := harness.StartFrom(t, harness.OldRelease(t, 9), harness.Options{Nodes: 1})
	node := c.Nodes[0]
	node.With(onAllInterfaces(node))
	marker := filepath.Join(node.Flag("--data-dir"), "PROTECTED_MODE")
	must.WriteFile(t, marker, "")
	harness.RestartFrom(harness.Bin(), node)
	c.AwaitVersion(1, roster.Version)

	harness.Wipe(node)
	node.Start()
	c.AwaitPut("a write to the new node", c.Client(), "/a", nil)
	must.OK(t, must.Err(os.Stat(marker)))
}

func TestPublicSecretExcludesAuthentication(t *testing.T) {
	t.Parallel()
	public := strings.TrimSpace(string(must.ReadFile(t, publicSecret)))
	for name, secrets := range map[string]string{"first line": public, "second line": "a-private-secret-of-this-test\n" + public} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true, NodeFlags: []string{"--secret-file", must.TempFile(t, "secret", secrets)}})
			cl, node := c.Client(), c.Nodes[0]
			_, err := cl.ChangeUsers(bounded(t), append(harness.User("root", "root", "root"), client.EnableUsers())...)
			if api.KindOf(err) != api.KindBadRequest || !strings.Contains(err.Error(), "Replace the secret") {
				t.Fatalf("enabling authentication: %v", err)
			}
			must.Equal(t, must.In(t).Get(cl.AuthStatus(bounded(t))).GetEnabled(), false)

			withPublic := node.Flag("--secret-file")
			node.Restart("--secret-file", must.TempFile(t, "private", "a-private-secret-of-this-test"))
			c.EnableUsers()
			node.Terminate()
			must.OK(t, os.Remove(filepath.Join(node.Flag("--data-dir"), "PRIVATE_SECRET")))
			node.Restart("--secret-file", withPublic)
			wantExit(t, node, "authentication is enabled, but --secret-file has the public")
		})
	}
}

// In the last step of a rotation, the leader may have dropped the public secret before a follower.
func TestFollowerWithThePublicSecretStops(t *testing.T) {
	t.Parallel()
	const private = "a-private-secret-of-this-test"
	both := must.TempFile(t, "both", private+"\n"+string(must.ReadFile(t, publicSecret)))
	c := harness.Start(t, harness.Options{OwnUsers: true, NodeFlags: []string{"--secret-file", both}})
	for _, node := range c.Nodes[:2] {
		node.Restart("--secret-file", must.TempFile(t, "private", private), "--leader-priority", "1")
	}
	cl := c.ClientOf(0)
	c.Until("a leader that enables authentication", func(ctx context.Context) bool {
		_, _ = cl.ChangeUsers(ctx, append(harness.User("root", "root", "root"), client.EnableUsers())...) // the reply may be lost
		return !c.Nodes[2].Running()
	})
	wantExit(t, c.Nodes[2], "authentication is enabled, but --secret-file has the public")
}
