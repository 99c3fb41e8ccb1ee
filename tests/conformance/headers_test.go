package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// nats-py 2.14 sends the line breaks of a header's value as they are. Each API must refuse such a request, and change nothing.
func TestLineBreaksInHeaders(t *testing.T) {
	python := pythonLibrary("nats-py 2.14", "linebreaks.py")
	python.require(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3, Fanouts: 1, NatsKV: true, OwnUsers: true})
	leader := c.Leader()
	for _, node := range []int{leader, (leader + 1) % 3} {
		cmd := exec.CommandContext(t.Context(), python.argv[0], append(python.argv[1:], c.URLs[node])...)
		cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(python.argv[0], "..", "..", "nats-py-2.14"))
		must.Equal(t, harness.Output(t, cmd), "2.14.0: 21 refused, owner alice, count 41, key old\n")
	}
}
