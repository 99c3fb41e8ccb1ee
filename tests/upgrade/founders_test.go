package upgrade

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A new cluster stays at version 0 while its leader runs a later release than another initial member.
func TestInitialMemberOfAnEarlierReleaseIsNamed(t *testing.T) {
	released := harness.SeventhRelease(t)
	c := harness.Start(t, harness.Options{Fanouts: 1, OwnUsers: true})
	old := c.Nodes[(c.Leader()+1)%len(c.Nodes)]
	old.From(released)
	warned := func() bool {
		return slices.ContainsFunc(c.Nodes, func(p *harness.Process) bool {
			return strings.Contains(p.Log(), "these initial members run an earlier release")
		})
	}
	oldHasLed := func() int { return strings.Count(old.Log(), "leading and serving writes") }
	// If the earlier release wins the first election, the cluster works, so the test creates it again.
	for range 10 {
		harness.Wipe(c.Nodes...)
		before := oldHasLed()
		harness.StartAll(c.Nodes)
		c.Until("the warning, or the earlier release to lead", func(context.Context) bool { return warned() || oldHasLed() > before })
		if warned() {
			break
		}
	}
	must.Equal(t, warned(), true)

	harness.RestartFrom(harness.Bin(), old)
	c.AwaitVersion(len(c.Nodes), roster.Version)
}
