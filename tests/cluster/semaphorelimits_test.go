package cluster

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestCommandDoesNotExceedTheLimitOfAnEarlierHolder(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, OwnUsers: true})
	ctx, cl, k := bounded(t), c.Client(), commandLine{t, c}
	larger := []string{"lock", "--limit=5", "/s", "--", "echo", "ran"}
	first, _ := newSlot(t, cl, "/s", 2)
	must.In(t).Get(first.Lock(ctx))
	k.want(0, "ran\n", "^$", larger...)

	second, _ := newSlot(t, cl, "/s", 5)
	must.In(t).Get(second.Lock(ctx))
	if code, stdout, stderr := k.run(larger...); code != 1 || stdout != "" || !strings.Contains(stderr, "use --limit 2") {
		t.Errorf("exit code %d, stdout %q, stderr %q", code, stdout, stderr)
	}
	k.want(3, "", "was not run", "lock", "--limit=2", "--no-wait", "/s", "--", "echo", "ran")

	must.OK(t, first.Unlock(ctx))
	k.want(0, "ran\n", "^$", larger...)
}
