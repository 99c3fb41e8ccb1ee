package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

// The reply of the prefix is too large to send, and all three are too large to be kept for a repeat.
func TestPrevIsCompleteWhenTheReplyOmitsIt(t *testing.T) {
	t.Parallel()
	c := kvorumtest.Start(t)
	cl := c.Client()
	for i := range 42 {
		must.OK(t, must.Err(cl.Put(t.Context(), fmt.Sprintf("/k/%02d", i), []byte("old"+strings.Repeat(".", 300_000)))))
	}
	kvorum := func(line string) (int, string, string) {
		return run(t, "", append(strings.Fields(line), "--prev", "-o", "json", "--server", c.URL())...)
	}
	const deleteAll = "del --id c --prefix /k/"
	for _, step := range []struct {
		line   string
		values int
	}{{"put --id a /k/00 new", 1}, {"del --id b /k/01", 1}, {deleteAll, 40}} {
		for attempt := range 2 {
			must.OK(t, must.Err(cl.Purge(t.Context(), client.Prefix("/k/")))) // drops the cached result
			code, stdout, stderr := kvorum(step.line)
			if got := strings.Count(stdout, "old."); code != 0 || got != step.values || strings.Contains(stderr, "nothing matches") {
				t.Errorf("%s, attempt %d: exit code %d, %d previous values, %s", step.line, attempt, code, got, stderr)
			}
		}
	}
	last, err := cl.Put(t.Context(), "/other", nil)
	must.OK(t, err)
	must.OK(t, must.Err(cl.Compact(t.Context(), last.Revision, true)))
	if code, _, stderr := kvorum(deleteAll); code == 0 || !strings.Contains(stderr, "after 41 keys were deleted: the write took effect") {
		t.Errorf("after a compaction: exit code %d, %s", code, stderr)
	}
}
