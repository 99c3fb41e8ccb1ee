package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

func (e *editor) isEphemeral(key string) bool {
	return must.In(e.t).Get(e.cluster.Client().Get(e.t.Context(), key)).Ephemeral()
}

func TestApplyTreatsAnOverrideAsAChange(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	file := must.TempFile(t, "app.json", `{"pool": 50}`)
	check := "apply --diff --prune --exit-code " + file + " /app/"
	e.do("apply "+file+" /app/", "put /app/alive up --ttl 1h", check)
	const expiry = "~ /app/pool had a TTL of 1h0m0s, and gets no lease or TTL\n"
	for value, preview := range map[string]string{"5": "- /app/pool 5\n+ /app/pool 50\n" + expiry, "50": expiry} {
		e.do("put /app/pool --ttl 1h " + value)
		must.Equal(t, e.expect(check, cli.ExitNo, "/app/pool with a lease or TTL"), preview)
		e.expect("apply --dry-run "+file+" /app/", cli.ExitNo, "--include-ephemeral")
		e.follow(cli.ExitNo, "apply", file, "/app/")
		must.Equal(t, e.isEphemeral("/app/pool"), false)
		must.Equal(t, e.keys(), "/app/alive=up /app/pool=50")
	}
}

func TestUndoAndRevertTakeBackAnOverride(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /app/pool 50")
	for _, line := range []string{"undo 3", "revert --to 2 /app/"} {
		e.do("put /app/pool 5 --ttl 1h", line)
		must.Equal(t, e.keys(), "/app/pool=50")
		must.Equal(t, e.isEphemeral("/app/pool"), false)
	}
}

func TestCopiesDoNotOmitAKeyWithATTL(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	lease := strings.TrimSpace(e.expect("lease grant 1h", 0))
	e.do("put /a/host h", "put /a/lock held --lease "+lease)
	e.expect("dump /a/", 0, "skipped 1 key")
	e.expect("cp /a/ /b/", 0, "skipped /a/lock")
	e.do("put /a/pool 5 --ttl 1h")
	must.Equal(t, e.expect("dump /a/", cli.ExitError, "/a/pool"), "")
	e.follow(cli.ExitError, "dump", "/a/")
	e.follow(cli.ExitError, "cp", "/a/", "/c/")
	e.follow(cli.ExitError, "mv", "/a/", "/d/")
	must.Equal(t, e.keys(), "/a/lock=held /a/pool=5 /b/host=h /c/host=h /d/host=h")
}

func TestCopiesDoNotOmitASettingThatALeaseOverrides(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	lease := " --lease " + strings.TrimSpace(e.expect("lease grant 1h", 0))
	e.do("put /a/host h", "put /a/backend 1"+lease, "put /a/backend 2"+lease, "dump /a/", "put /a/pool 5")
	for _, value := range []string{"50", "60"} {
		e.do("put /a/pool " + value + lease)
		e.expect("dump /a/", cli.ExitError, "would lack /a/pool,")
		e.expect("cp /a/ /b/", cli.ExitError, "would lack /a/pool,")
	}
	e.follow(cli.ExitError, "dump", "/a/")
}

func TestUndoNamesItsRevision(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /a 1", "put /a 2")
	for _, c := range [][2]string{{"undo 3", "undo of revision 3"}, {"undo 4 --note why", "why"}, {"undo 5 --note=", ""}} {
		e.do(c[0])
		must.Equal(t, must.In(t).Get(e.cluster.Client().Get(t.Context(), "/a")).Note, c[1])
	}
}
