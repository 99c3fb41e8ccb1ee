package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// follow runs a command line that must be refused with the given exit code, and then the command that the refusal ends with.
func (e *editor) follow(code int, args ...string) {
	e.t.Helper()
	before := e.keys()
	got, _, stderr := run(e.t, "", append(args, e.flags...)...)
	_, hint, found := strings.Cut(strings.TrimSpace(stderr), "use kvorum ")
	if got != code || !found {
		e.t.Fatalf("kvorum %s: exit code %d, want %d and a command: %s", shell.Join(args...), got, code, stderr)
	}
	must.Equal(e.t, e.keys(), before)
	corrected, _ := shell.Split(hint)
	if got, _, stderr := run(e.t, "", corrected...); got != cli.ExitOK {
		e.t.Fatalf("kvorum %s: exit code %d: %s", hint, got, stderr)
	}
}

func TestRefusalOfAPrefixCorrectsIt(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /app/x 1", "put /apple/x 1", "put /app/x 2", "put /apple/x 2", "role add r")
	e.follow(cli.ExitUsage, "revert", "--prefix", "/app", "--to", "3", "--note", "two words")
	must.Equal(t, e.keys(), "/app/x=1 /apple/x=2")
	must.Equal(t, must.In(t).Get(e.cluster.Client().Get(t.Context(), "/app/x")).Note, "two words")
	e.follow(cli.ExitUsage, "undo", "--prefix", "6", "/app")
	must.Equal(t, e.keys(), "/app/x=2 /apple/x=2")

	e.follow(cli.ExitUsage, "role", "grant", "r", "read", "/app/*", "--prefix")
	e.follow(cli.ExitUsage, "quota", "set", "/app", "--bytes", "1MiB")
	e.follow(cli.ExitUsage, "retain", "/app/*", "--versions", "3")
	for _, line := range []string{"role show r", "quota list", "retain"} {
		must.Equal(t, strings.Contains(e.expect(line, 0), "/app/ "), true)
	}

	e.expect("del --prefix /apple/ /app", cli.ExitUsage)
	e.follow(cli.ExitUsage, "del", "--prefix", "/app")
	must.Equal(t, e.keys(), "/apple/x=2")
}

func TestAnyPrefixTakesAPrefixLiterally(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /app/x 1", "put /apple/x 1", "put /b 1", "role add r", "del --prefix --any-prefix /app")
	must.Equal(t, e.keys(), "/b=1")
	e.expect("revert --any-prefix --to 4 /", 0, "--to 5 --any-prefix /\n")
	e.follow(cli.ExitUsage, "role", "grant", "r", "read", "/a", "--to", "")
	e.follow(cli.ExitUsage, "mv", "/", "old/")
	must.Equal(t, e.keys(), "old/app/x=1 old/apple/x=1 old/b=1")
	e.follow(cli.ExitUsage, "apply", "--prune", must.TempFile(t, "a.json", `{"k": 1}`), "/")
	e.follow(cli.ExitUsage, "del", "--prefix", "")
	must.Equal(t, e.keys(), "")
}

func TestPrefixesThatNeedNoFlag(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	file := must.TempFile(t, "a.json", `{"k": 1}`)
	e.do("role add kvorum:backup", "role add r", "role grant --any-prefix --prefix r read /a", "role revoke --prefix r /a",
		"quota set --any-prefix --keys 9 /a", "quota remove /a", "retain --versions 2 /a", "retain --remove /a",
		"apply "+file+" /", "apply --diff --prune "+file+" /", "apply --prune "+file+" /app", "put /tmp-1 v", "del --prefix /tmp-")
	code, _, stderr := run(t, "", append([]string{"role", "grant", "kvorum:backup", "read", "", "--prefix"}, e.flags...)...)
	must.Equal(t, stderr, "")
	must.Equal(t, code, cli.ExitOK)
}

func TestRetainKeepsTheKeyThatItNames(t *testing.T) {
	t.Parallel()
	e := newEditor(t)
	e.do("put /app/config first", "put /app/flags first", "retain /app/config --versions 3")
	e.follow(cli.ExitUsage, "retain", "/app/flags*", "--versions", "3")
	e.do("put /app/config second", "put /app/flags second", "put /other 1", "compact 6")
	must.Equal(t, e.expect("get /app/config /app/flags --at 3", 0), "first\nfirst\n")
}
