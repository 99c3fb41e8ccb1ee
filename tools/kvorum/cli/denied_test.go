package cli_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

func TestDeniedReadSuggestsACommand(t *testing.T) {
	c := kvorumtest.Start(t, kvorumtest.User("folder", "pw", "/a b/"), kvorumtest.User("prefix", "pw", "-d"),
		kvorumtest.User("key", "pw"), kvorumtest.User("none", "pw"))
	must.In(t).Get(c.Client().ChangeUsers(t.Context(), client.GrantSpan("key", client.MayRead, client.Key("/one"))))
	for _, key := range []string{"/a b/c", "-dash", "/one"} {
		must.In(t).Get(c.Client().Put(t.Context(), key, []byte("found")))
	}
	for _, user := range []string{"folder", "prefix", "key", "none"} {
		t.Setenv("KVORUM_USER", user+":pw")
		for _, line := range []string{"log", "log /", "history", "watch", "watch --initial", "ls", "ls --count", "diff 1"} {
			code, _, stderr := run(t, "", append(strings.Fields(line), "--server", c.URL())...)
			_, hint, hinted := strings.Cut(strings.TrimSpace(stderr), "try kvorum ")
			possible := user != "none" && (user != "prefix" || line != "diff 1")
			if code != cli.ExitError || strings.Contains(stderr, `\x00`) || hinted != possible {
				t.Errorf("%s as %s: %d, %s", line, user, code, stderr)
			}
			if !hinted {
				continue
			}
			args, _ := shell.Split(hint)
			if args[0] == "watch" {
				args = slices.Insert(args, 1, "--from=1", "--limit=1")
			}
			if code, stdout, stderr := run(t, "", args...); code != cli.ExitOK || !strings.Contains(stdout, "found") {
				t.Errorf("%s as %s: %d, %q, %s", hint, user, code, stdout, stderr)
			}
		}
	}
}

func TestRefusalOfAllKeysNamesNoKey(t *testing.T) {
	t.Parallel()
	alice := newEditor(t, kvorumtest.User("alice", "alice", "/own/")).as("alice")
	for access, args := range map[string][]string{"read": {"get", "--prefix", ""}, "write": {"del", "--prefix", "--any-prefix", ""}} {
		_, _, stderr := run(t, "", append(args, alice.flags...)...)
		must.Equal(t, strings.HasSuffix(stderr, `"alice" may not `+access+" all keys\n"), true)
	}
}
