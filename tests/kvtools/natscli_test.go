package kvtools

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// cliSteps are command lines, and regular expressions for their output. A leading ! expects
// a failure. REV stands for the revision that the last "get" printed.
var cliSteps = [][2]string{
	{"kv ls", `No Key-Value buckets found`},
	{"!kv get db primary", `bucket not found`},
	{"kv add db --history 5 --description primaries", `History Kept: 5(?s:.*)Description: primaries`},
	{"!kv add db --history 6", `already in use`},
	{"kv put db primary 10.0.0.1", `10.0.0.1`},
	{"kv get db primary", `db > primary revision: \d+ created @ .*20\d\d(?s:.*)10.0.0.1`},
	{"!kv create db primary other", `key exists`},
	{"kv update db primary 10.0.0.2 REV", `10.0.0.2`},
	{"!kv update db primary other REV", `wrong last sequence`},
	{"kv get db primary --raw", `^10.0.0.2$`},
	{"kv get db primary --raw --revision REV", `^10.0.0.1$`},
	{"kv revert db primary REV --force", `10.0.0.1`},
	{"kv create db replicas.a 10.0.0.3", `10.0.0.3`},
	{"kv ls db", `^primary\nreplicas.a\n$`},
	{"kv ls db --verbose --display-value", `replicas.a .* 10.0.0.3`},
	{"kv del db primary --force", `^$`},
	{"!kv get db primary", `key not found`},
	{"kv history db primary", `(?s)PUT .*10.0.0.1.*PUT .*10.0.0.2.*PUT .*10.0.0.1.*DELETE`},
	{"kv info db", `Values Stored: 5\n`},
	{"kv ls", `db +│ primaries `},
	{"kv ls --names", `^db\n$`},
	{"kv purge db primary --force", `^$`},
	{"kv history db primary", `┤\n│ primary +│ +\d+ +│ PURGE .*\n╰`},
	{"kv compact db --force", `^$`},
	{"kv edit db --history 2 --description changed", `History Kept: 2(?s:.*)Description: changed`},
	{"kv create db primary 10.0.0.4", `10.0.0.4`},
	{"kv add sessions --ttl 1h --marker-ttl 1m", `Maximum Age: 1h0m0s`},
	{"kv create sessions a 1 --ttl 10m", `1`},
	{"kv del sessions --force", `^$`},
	{"!kv info sessions", `bucket not found`},
}

func TestNATSCommandLine(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the nats command line")
	}
	t.Parallel()
	program := harness.NATSCLI(t)
	onBoth(t, func(t *testing.T, url string, c *harness.Cluster) {
		ctx, home := bounded(t), t.TempDir()
		nats := func(line string) *exec.Cmd {
			cmd := exec.CommandContext(ctx, program, append([]string{"--server", url, "--timeout", "1m"}, strings.Fields(line)...)...)
			cmd.Env = []string{"HOME=" + home} // without the user's contexts
			return cmd
		}
		revision := ""
		for _, step := range cliSteps {
			line, fails := strings.CutPrefix(strings.ReplaceAll(step[0], "REV", revision), "!")
			out, err := nats(line).CombinedOutput()
			if (err != nil) != fails || !regexp.MustCompile(step[1]).Match(out) {
				t.Fatalf("nats %s: %v, want %q in:\n%s", line, err, step[1], out)
			}
			if m := regexp.MustCompile(`revision: (\d+) created`).FindSubmatch(out); m != nil && strings.HasPrefix(line, "kv get") {
				revision = string(m[1])
			}
		}
		await := harness.Background(t, nats("kv watch db")).AwaitLog
		await("PUT db > primary: 10.0.0.4")
		harness.Output(t, nats("kv del db replicas.a --force"))
		await("DELETE db > replicas.a")
		if c == nil {
			return
		}
		if kv, err := c.Client().Get(ctx, "/db/primary"); err != nil || string(kv.Value) != "10.0.0.4" {
			t.Errorf("/db/primary is %q, %v", kv.Value, err)
		}
		must.OK(t, must.Err(c.Client().Put(ctx, "/db/replicas/b", []byte("native"))))
		await("PUT db > replicas.b: native")
		for _, line := range []string{"stream add orders --subjects orders.> --defaults", "object add files"} {
			if out, err := nats(line).CombinedOutput(); err == nil || !strings.Contains(string(out), "Kvorum") {
				t.Errorf("nats %s: %v, want a reason in:\n%s", line, err, out)
			}
		}
	})
}
