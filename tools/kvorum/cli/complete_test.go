package cli_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestComplete(t *testing.T) {
	c := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/app/a", "/team/x/"))
	keys := []string{"/app/a", "/app/b $(c)", "/app/c:d", "/app/\x1b[2J", "/team/x/1", "/team/y/1", "/top", "-dash"}
	for i := range 600 {
		keys = append(keys, fmt.Sprintf("/many/%03d", i))
	}
	for len(keys) > 0 {
		var ops []client.Op
		for ; len(ops) < 100 && len(keys) > 0; keys = keys[1:] {
			ops = append(ops, client.Put(keys[0], nil))
		}
		must.In(t).Get(c.Client().Txn().Then(ops...).Commit(t.Context()))
	}
	t.Setenv("KVORUM_SERVER", c.URL())
	t.Setenv("KVORUM_USER", "root:"+kvorumtest.RootPassword)
	complete := func(args ...string) string {
		code, stdout, stderr := run(t, "", append([]string{"__complete"}, args...)...)
		if code != 0 || stderr != "" {
			return fmt.Sprint("exit ", code, stderr)
		}
		return strings.ReplaceAll(strings.TrimSpace(regexp.MustCompile(`\t.*`).ReplaceAllString(stdout, "")), "\n", "|")
	}
	for line, want := range map[string]string{
		"move-":                            "move-leader",
		"help l":                           "list|ls|log|lease|lock",
		"put --if":                         "--if-revision",
		"lease k":                          "keepalive",
		"-o ":                              "json|table",
		"get /":                            "/app/|/many/|/team/|/top",
		"get /top /app/":                   "/app/a|/app/b $(c)|/app/c:d",
		"get -- -":                         "-dash",
		"put /top ":                        "",
		"diff 1 --key=/te":                 "--key=/team/",
		"--user alice:secret get /":        "/app/|/team/",
		"get --user alice:secret /team/":   "/team/x/",
		"get --user alice /":               "",
		"move-leader ":                     "node-0",
		"user grant ":                      "alice|root",
		"user grant root a":                "alice",
		"role grant alice ":                "read|write|readwrite",
		"apply ":                           "exit 3",
		"get --ca-file ":                   "exit 3",
		"lock /top -- ":                    "exit 3",
		"get --server nats://127.0.0.1:1 ": "",
	} {
		if got := complete("kvorum " + line); got != want {
			t.Errorf("kvorum %s: %q, want %q", line, got, want)
		}
	}
	if got := complete("kvorum get /many/"); !strings.HasPrefix(got, "/many/|/many/000|") || strings.Contains(got, "599") {
		t.Errorf("a large folder: %s", got)
	}
	for line, want := range map[[2]string]string{{"/app/b", "/app/b"}: `/app/b\ \$\(c\)`, {"/app/c:", ""}: "d", {`"/app/b`, "/app/b"}: `/app/b \$(c)`} {
		if got := complete("kvorum get "+line[0], line[1]); got != want {
			t.Errorf("bash, %s: %s, want %s", line[0], got, want)
		}
	}
}

func TestCompletionScripts(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		code, script, stderr := run(t, "", "completion", shell)
		if code != 0 || !strings.Contains(script, "__complete") {
			t.Fatalf("%s: exit code %d, %s", shell, code, stderr)
		}
		if _, err := exec.LookPath(shell); err != nil {
			t.Logf("there is no %s here", shell)
			continue
		}
		cmd := exec.Command(shell, "-n")
		cmd.Stdin = strings.NewReader(script)
		if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v: %s", shell, err, out)
		}
	}
}
