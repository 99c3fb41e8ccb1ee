package purge

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A cluster that is being upgraded from 0.10.0 still has version 10, at which only a compaction removes values from the history.
func TestPurgeBeforeVersion11NeedsACompaction(t *testing.T) {
	t.Parallel()
	c := harness.StartFrom(t, harness.PreviousRelease(t), harness.Options{Nodes: 1})
	kvorum := kvorumOf(t, c)
	written := strings.TrimSpace(kvorum("put", "/app/token", secret))
	kvorum("del", "/app/token")

	wantText(t, startConsole(t, c)("/purge?key=/app/token"), "Compact the history of all keys")
	refusal := kvorum("retain", "/app/token", "--purge")
	wantText(t, refusal, "nothing was purged")
	wantText(t, refusal, "--compact")
	must.Equal(t, kvorum("get", "/app/token", "--at", written), secret+"\n")

	must.Equal(t, kvorum("retain", "/app/token", "--purge", "--compact"), "0\n")
	wantText(t, kvorum("get", "/app/token", "--at", written), "compacted")
}
