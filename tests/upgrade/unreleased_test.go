package upgrade

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// The meaning of the unreleased cluster version can still change, so a build of the newest commit must not open data that has it.
func TestOnlyTestsReachTheUnreleasedVersion(t *testing.T) {
	if roster.Unreleased == roster.Version {
		t.Skip("no change since the last release needs a new cluster version")
	}
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	harness.RestartFrom(harness.NextRelease(t), c.Nodes...)
	c.AwaitVersion(1, roster.Unreleased)

	harness.RestartFrom(harness.Bin(), c.Nodes...)
	c.Nodes[0].AwaitLog("directory was written by a newer version")
	must.Equal(t, c.Nodes[0].Wait(), 1)
}
