package kvtools

import (
	"context"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// The checks of the nats command line pass for a healthy cluster, and fail with a node that hangs or is full.
func TestHealthChecks(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the nats command line")
	}
	t.Parallel()
	program, home := harness.NATSCLI(t), t.TempDir()
	c := harness.Start(t, harness.Options{NatsKV: true, OwnUsers: true})
	leader := c.Leader()
	c.EnableUsers()
	asked, other := (leader+1)%3, (leader+2)%3
	js := dial(t, c.URLs[asked], nats.UserInfo("root", "root"))
	must.In(t).Get(js.CreateKeyValue(bounded(t), jetstream.KeyValueConfig{Bucket: "db", Replicas: 3}))
	await := func(line, want string) {
		t.Helper()
		c.Until("nats "+line+" to print "+want, func(ctx context.Context) bool {
			cmd := exec.CommandContext(ctx, program, append([]string{"--server", c.URLs[asked], "--user", "root", "--password", "root"}, strings.Fields(line)...)...)
			cmd.Env = []string{"HOME=" + home}
			out, _ := cmd.CombinedOutput() // a failed check has an exit code
			return strings.Contains(string(out), want)
		})
	}
	const account, stream = "server check jetstream", "server check stream --stream KV_db --peer-expect 3"
	await(account, "OK JetStream")
	await(stream, "OK KV_db")

	c.Nodes[other].Signal(syscall.SIGSTOP)
	await(account, "Crit:1 unhealthy streams")
	await(stream, "Crit:1 replicas offline")
	c.Nodes[other].Signal(syscall.SIGCONT)
	await(account, "OK JetStream")

	c.Nodes[other].Restart("--quota-bytes", "1000") // below the size of an empty state
	await(account, "CRITICAL JetStream Crit:storage: exceed")
}
