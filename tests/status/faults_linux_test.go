package status

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestFaultsOfMembers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1})
	second, third := c.Nodes[1], c.Nodes[2]
	expect := func(pattern string, exitCode int) {
		t.Helper()
		if text, code := await(t, pattern, via(c)); code != exitCode || strings.Contains(text, "TLS") {
			t.Errorf("exit code %d, want %d and nothing about TLS:\n%s", code, exitCode, text)
		}
	}
	expect(healthy, 0)

	third.Signal(syscall.SIGSTOP)
	expect(`Degraded: node-3 does not answer\.\n.*From node-1 and node-2 to .* does not respond`, 1)

	third.Kill()
	expect(`Degraded: node-3 does not answer\.\n.*One more failure stops the cluster.*connection refused`, 1)

	second.Kill()
	expect(`Unavailable: no member is ready, and 1 of 3 answered\.\n`, 1)

	second.Start()
	third.Start()
	expect(healthy, 0)
}

func TestWrongSettings(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1})
	third := c.Nodes[2]

	third.Restart("--quota-bytes", "1")
	await(t, `Degraded: node-3 reports no_space\.\n.*--quota-bytes`, via(c))

	// The node still connects to the others, so the cluster works.
	dead := harness.FreePorts(t, 1)[0]
	third.Restart("--quota-bytes", "0", "--peers", strings.Replace(third.Flag("--peers"), third.Flag("--peer-listen"), dead, 1))
	if _, code := await(t, `Degraded: nothing answers at node-3's peer address `+dead+`\.\n.*connection refused`, via(c)); code != 0 {
		t.Errorf("exit code %d, although all members answer", code)
	}

	secret := filepath.Join(t.TempDir(), "secret")
	must.WriteFile(t, secret, "the-secret-of-another-cluster")
	c.Nodes[1].Restart("--secret-file", secret)
	await(t, `Degraded: node-2 does not answer.*\n(?s:.*)a different cluster secret`, via(c))
}

// The user has no permission at all.
func TestFaultsOfTheFanout(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Gateways: 1, Inside: true, OwnUsers: true})
	root := c.EnableUsers(harness.User("guest", "guest")...)
	before := must.In(t).Get(root.Status(t.Context())).GetAppliedIndex()
	guest := []string{via(c), "--user=guest:guest"}
	await(t, healthy, guest...)

	c.Fanouts[0].Signal(syscall.SIGSTOP)
	await(t, `Degraded: the fan-out does not answer`, guest...)

	c.Fanouts[0].Kill()
	if _, code := await(t, `Degraded: no fan-out is connected`, guest...); code != 0 {
		t.Errorf("exit code %d, although all members answer", code)
	}
	if after := must.In(t).Get(root.Status(t.Context())).GetAppliedIndex(); after != before {
		t.Errorf("status has written: the log grew from %d to %d", before, after)
	}

	c.Fanouts[0].Start() // as status advises
	await(t, healthy, guest...)
}

func TestOnlyEtcdNeedsNoFanout(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1})
	await(t, `Healthy: every member is ready\. No fan-out`, via(c))

	harness.Background(t, harness.Command(t, "kvorum", via(c), "watch", "/a"))
	await(t, `Degraded: no fan-out is connected`, via(c))
}

func TestExpiringCertificates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	cert := func(args ...string) {
		harness.Run(t, "kvorum", append(append([]string{"cert"}, args...), "--dir", dir)...)
	}
	cert("init")
	cert("node", "node-1", "--host", "127.0.0.1", "--days", "10")
	cert("user", "early", "--days", "5")
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true})
	c.Nodes[0].Restart("--cert-file", file("node-1.crt"), "--key-file", file("node-1.key"), "--ca-file", file("ca.crt"))
	secure := []string{strings.Replace(via(c), "nats://", "tls://", 1), "--ca-file", file("ca.crt")}
	status, _ := await(t, `Warning: the certificate of node-1 expires in (9|10) days\.\n.*node-1\.crt`, secure...)
	await(t, `Warning: the certificate of this client expires in [45] days\.\n.*early\.crt`,
		append(secure, "--cert-file", file("early.crt"), "--key-file", file("early.key"))...)

	follow(t, status, "--dir", dir)
	await(t, `Healthy: `, secure...)
}
