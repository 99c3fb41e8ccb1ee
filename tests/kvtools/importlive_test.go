package kvtools

import (
	"context"
	"os/exec"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// The guide's steps: an import beside a writer exits with 3, and the one after the writer has stopped completes the copy.
func TestImportBesideAWriter(t *testing.T) {
	m := startMigration(t, server.Options{})
	m.bucket = "live"
	m.source = must.In(t).Get(m.from.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket}))
	m.put("a", "1")

	var mu sync.Mutex
	stopped := false
	must.In(t).Get(m.from.Conn().Subscribe("$JS.API.CONSUMER.CREATE.>", func(*nats.Msg) { // write whenever an import starts to read
		mu.Lock()
		defer mu.Unlock()
		if !stopped {
			m.put("a", "2")
		}
	}))
	must.OK(t, m.from.Conn().Flush())
	for _, cmd := range []func() *exec.Cmd{
		func() *exec.Cmd { return m.command() },
		func() *exec.Cmd {
			return harness.Command(t, "kvorum", "--server", m.cluster.URLs[0], "--timeout", "1m", "import", "nats-kv", m.url)
		},
	} {
		m.cluster.Until("an import that overlaps a write", func(context.Context) bool {
			run := harness.Background(t, cmd())
			code := run.Wait()
			if code != 0 && code != 3 {
				t.Fatalf("exit code %d: %s", code, run.Log())
			}
			return code == 3
		})
		m.awaitKey("a")
	}
	mu.Lock()
	stopped = true
	mu.Unlock()

	m.put("a", "last")
	m.all("import", true)
	m.wantEqual()
}
