package containers

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// testLifecycle keeps a key while a stack of five nodes is taken down, gets a secret of its own, and
// loses its majority.
func testLifecycle(t *testing.T, s *stack) {
	secret := filepath.Join(t.TempDir(), "cluster.secret") // it must outlast the stack
	ctx, nodes := t.Context(), []string{"node-1", "node-2", "node-3"}
	connect := func() *client.Client {
		s.waitHealthy(nodes...)
		connecting, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		c, err := client.Connect(connecting, strings.Join(s.urls, ","), client.Timeout(patience))
		must.OK(t, err)
		t.Cleanup(func() { c.Close() })
		return c
	}
	s.up()
	c := connect()
	must.OK(t, must.Err(c.Put(ctx, "/kept", nil)))

	s.grow(t, ctx, c, 2)
	s.run("down")
	output(t, s.repo, nil, "docker", append([]string{"volume", "rm", "--force"}, s.volumes...)...)
	s.env = append(s.env, "KVORUM_MORE_NODES=0")
	s.run("up", "--detach")
	s.voters(t, ctx, connect(), 3) // both further nodes have left

	must.OK(t, os.WriteFile(secret, []byte(rand.Text()+rand.Text()), 0o600))
	must.OK(t, os.Chmod(secret, 0o644)) // the containers run as another user
	s.env = append(s.env, "KVORUM_SECRET_FILE="+secret)
	s.run("up", "--detach")
	must.OK(t, must.Err(connect().Get(ctx, "/kept")))
	for _, node := range nodes { // a node creates this file when it runs with a private secret
		output(t, s.repo, nil, "docker", "cp", s.container(node)+":/data/PRIVATE_SECRET", "-")
	}

	s.docker("node-2", "kill")
	s.docker("node-3", "kill")
	s.recoverMajority(t)
	must.OK(t, must.Err(connect().Get(ctx, "/kept")))
}
