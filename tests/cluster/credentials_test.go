package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// startupOutput returns what a program prints until it exits or first logs its NATS servers.
func startupOutput(t *testing.T, args []string) string {
	t.Helper()
	cmd := harness.Command(t, args[0], args[1:]...)
	cmd.Dir = t.TempDir()
	must.WriteFile(t, filepath.Join(cmd.Dir, "secret"), "the-secret-of-another-cluster")
	p := harness.Background(t, cmd)
	waittest.Until(t, "the program to start", func() bool { return !p.Running() || strings.Contains(p.Log(), " nats=") })
	p.Kill()
	return p.Log()
}

func TestCredentialsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{Nodes: 1})
	host := c.URLs[0][strings.LastIndexAny(c.URLs[0], "/@")+1:]
	for _, login := range []string{"nats://root:s3cret", "root:s3cret", "nats://s3cret", "nats://root:s3cret/#%, s3cret@s3cret"} {
		for _, line := range []string{
			"kvorum --server URL get /a",
			"kvorum --server URL --user root:s3cret get --help",
			"kvorum-node --name n --data-dir data --secret-file secret --listen 127.0.0.1:0 --join URL",
			"kvorum-node --name n --data-dir data --secret-file secret --peers n=URL",
			"kvorum-node --join URL --print-config",
			"kvorum-watch --name w --secret-file secret --routes URL",
			"kvorum-etcd --listen 127.0.0.1:0 --nats URL",
			"kvorum-etcd -nats=URL",
			"kvorum-etcd URL",
			"kvorum-console --listen 127.0.0.1:0 --nats URL",
		} {
			args := strings.Fields(line)
			for i := range args {
				args[i] = strings.Replace(args[i], "URL", login+"@"+host, 1)
			}
			if out := startupOutput(t, args); out == "" || strings.Contains(out, "s3cret") {
				t.Errorf("%q printed:\n%s", args, out)
			}
		}
	}
	body := `{"changes":[{"add_user":{"name":"a","nkeys":["SUs3cret"]}}]}`
	reply, err := c.Operator(0).Conn().RequestWithContext(bounded(t), api.SubjectAuthChange, []byte(body))
	must.OK(t, err)
	if e := api.ParseError(reply.Header, reply.Data); e == nil || strings.Contains(e.Error(), "s3cret") {
		t.Errorf("a seed in place of a public nkey: %v", e)
	}
}
