package upgrade

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// The default of --leaf-require-reply differs from that of 0.9.0. The status of either release warns of that only if some
// node has a leaf port, which need not be the upgraded one.
func TestStatusWarnsOfLeafLinksOnlyWithALeafPort(t *testing.T) {
	previous := harness.OldRelease(t, 9)
	c := harness.StartFrom(t, previous, harness.Options{})
	c.AwaitPut("a write", c.Client(), "/before", nil)
	harness.RestartFrom(harness.Bin(), c.Nodes[0])

	await := func(what string, warns bool) {
		for _, programs := range []string{previous, harness.Bin()} {
			c.Until(what, func(ctx context.Context) bool {
				out, err := exec.CommandContext(ctx, filepath.Join(programs, "kvorum"), "status", "--server", c.URLs[0]).CombinedOutput()
				return err == nil && strings.Contains(string(out), "--leaf-require-reply") == warns
			})
		}
	}
	for i := range c.Nodes {
		c.AwaitStatus("the node to answer reads", c.ClientOf(0), i, (*kvpb.StatusResponse).GetReady)
	}
	await("a status without the warning", false)
	c.Nodes[1].Restart("--leaf-listen", harness.FreePorts(t, 1)[0])
	await("a status with the warning", true)
}
