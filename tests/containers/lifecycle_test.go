package containers

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// testLifecycle keeps a key while a stack of five nodes is taken down, gets a secret of its own, and
// loses its majority.
func testLifecycle(t *testing.T, s *stack, d *docker) {
	s.up()
	c := s.connect()
	must.OK(t, must.Err(c.Put(t.Context(), "/kept", nil)))

	d.grow(s, c, 2)
	s.run("down")
	output(t, d.repo, nil, "docker", append([]string{"volume", "rm", "--force"}, d.volumes...)...)
	s.env = append(s.env, "KVORUM_MORE_NODES=0")
	s.run("up", "--detach")
	s.voters(s.connect(), 3) // both further nodes have left

	s.checkSecretAndLostMajority("/kept")
}

// checkSecretAndLostMajority requires a key after the secret is replaced, and after a lost majority is recovered.
func (s *stack) checkSecretAndLostMajority(key string) {
	s.replaceSecret()
	must.OK(s.t, must.Err(s.connect().Get(s.t.Context(), key)))
	for _, node := range nodes { // a node creates this file when it runs with a private secret
		s.readFile(node, "/data/PRIVATE_SECRET")
	}

	s.kill("node-2")
	s.kill("node-3")
	s.recoverMajority()
	must.OK(s.t, must.Err(s.connect().Get(s.t.Context(), key)))
}
