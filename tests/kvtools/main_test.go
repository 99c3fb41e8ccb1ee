package kvtools

import (
	"bufio"
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/tests/harness"
)

const patience = 5 * time.Minute

func TestMain(m *testing.M) { harness.Main(m) }

// startJetStream runs a JetStream server with the given options until the test ends.
func startJetStream(t *testing.T, o server.Options) *server.Server {
	t.Helper()
	o.Host, o.Port, o.JetStream, o.StoreDir, o.NoSigs, o.NoLog = "127.0.0.1", server.RANDOM_PORT, true, t.TempDir(), true, true
	s, err := server.NewServer(&o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	if !s.ReadyForConnections(patience) {
		t.Fatal("JetStream did not start")
	}
	return s
}

// onBoth runs a test against JetStream, with a nil cluster, and against Kvorum.
func onBoth(t *testing.T, test func(t *testing.T, url string, c *harness.Cluster)) {
	t.Run("jetstream", func(t *testing.T) {
		t.Parallel()
		test(t, startJetStream(t, server.Options{}).ClientURL(), nil)
	})
	t.Run("kvorum", func(t *testing.T) {
		t.Parallel()
		c := harness.Start(t, harness.Options{Nodes: 1, NatsKV: true})
		test(t, c.URLs[0], c)
	})
}

// bounded returns a context that ends with the test, or if the test hangs.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// follow starts a program that runs until the test ends. The returned function waits for an
// output line that contains a text.
func follow(t *testing.T, cmd *exec.Cmd) (await func(text string)) {
	t.Helper()
	out, err := cmd.StdoutPipe()
	if cmd.Stderr = cmd.Stdout; err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	lines := bufio.NewScanner(out)
	return func(text string) {
		t.Helper()
		var other []string
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return
			}
			other = append(other, lines.Text())
		}
		t.Fatalf("%s ended without printing %q: %q", cmd, text, other)
	}
}
