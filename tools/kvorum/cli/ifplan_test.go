package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func TestApplyWritesOnlyTheReviewedPlan(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	file := must.TempFile(t, "app.json", `{"pool": 50, "empty": ""}`)
	review := func() string {
		_, _, stderr := run(t, "", append([]string{"apply", "--diff", "--prune", file, "/app/"}, e.flags...)...)
		_, rest, _ := strings.Cut(stderr, "kvorum: plan ")
		return "apply " + file + " /app/ --if-plan " + strings.Fields(rest)[0]
	}
	e.do("put /app/pool 10", "put /app/old 1")
	apply := review()
	refused := func(line string) {
		t.Helper()
		before := e.keys()
		e.expect(line, cli.ExitNo, "differ from plan")
		must.Equal(t, e.keys(), before)
	}
	refused(apply) // without --prune
	for _, c := range []struct{ change, back string }{
		{"put /app/pool 11", "put /app/pool 10"},
		{"put /app/pool 10 --ttl 1h", "put /app/pool 10"},
		{"put /app/new 1", "del /app/new"},
		{"del /app/old", "put /app/old 1"},
	} {
		e.do(c.change)
		refused(apply + " --prune")
		e.do(c.back)
	}
	refused(strings.Replace(apply, file, must.TempFile(t, "other.json", `{"pool": 51, "empty": ""}`), 1) + " --prune")

	e.do("put /other 1", apply+" --prune")
	must.Equal(t, e.keys(), "/app/empty= /app/pool=50 /other=1")
	e.expect(review()+" --prune", 0, "no changes")
	e.expect(apply+" --prune", 0, "no changes") // a job that is run again
	e.do("put /app/pool 11")
	refused(apply + " --prune")
	e.expect("apply "+file+" /app/ --if-plan 12", cli.ExitUsage, "32 hex digits")
}
