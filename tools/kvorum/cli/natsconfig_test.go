package cli_test

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/cli"
)

// A hub's first account turns off JetStream for its clients, in spite of --keep-jetstream. If the hub has a system account, it also
// locks out the clients that have no login.
func TestNATSConfigAddsNoAccountUnasked(t *testing.T) {
	code, stdout, stderr := run(t, "", "nats-config", "--keep-jetstream", "n1:7422")
	if code != cli.ExitUsage || stdout != "" || !strings.Contains(stderr, "--link-account ''") {
		t.Errorf("exit code %d, want a refusal that names --link-account:\n%s%s", code, stdout, stderr)
	}
	for flag, accounts := range map[string]bool{"--link-account=": false, "--link-account=KVORUM": true, "--account=APP": true} {
		code, stdout, _ := run(t, "", "nats-config", "--keep-jetstream", "--link-timeout=3s", flag, "n1:7422")
		must.Equal(t, code, cli.ExitOK)
		must.Equal(t, strings.Contains(stdout, "accounts {"), accounts)
	}
}

// A hub has one setting for the pings of all its leaf links, so the pings that keep locks alive also affect its other leaf nodes.
func TestNATSConfigChangesNoPingsUnasked(t *testing.T) {
	args := []string{"nats-config", "--keep-jetstream", "--account=APP", "n1:7422"}
	code, stdout, stderr := run(t, "", args...)
	if code != cli.ExitUsage || stdout != "" || !strings.Contains(stderr, "choose --link-timeout") {
		t.Errorf("exit code %d, want a refusal that names --link-timeout:\n%s%s", code, stdout, stderr)
	}
	for flag, pings := range map[string]bool{"--link-timeout=3s": true, "--link-timeout=0": false, "--hub-version=2.12": false} {
		code, stdout, _ := run(t, "", append(args, flag)...)
		must.Equal(t, code, cli.ExitOK)
		must.Equal(t, strings.Contains(stdout, "ping_interval"), pings)
	}
}
