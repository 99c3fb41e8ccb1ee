package kvtools

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/tests/harness"
)

// Each value takes more than a second on the link, and those of the export more than the default timeout.
func TestMigrationsOverASlowLink(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"import", "export"} {
		t.Run(command, func(t *testing.T) {
			m := startMigration(t, server.Options{})
			m.bucket = "b"
			origin := map[string]jetstream.JetStream{"import": m.from, "export": m.to}[command]
			kv := must.In(t).Get(origin.CreateKeyValue(m.ctx, jetstream.KeyValueConfig{Bucket: m.bucket}))
			for i := range map[string]int{"import": 2, "export": 8}[command] { // an import reads them twice
				must.In(t).Get(kv.Put(m.ctx, fmt.Sprint(i), make([]byte, 300_000)))
			}
			link := relay.Start(t, strings.TrimPrefix(m.url, "nats://"), relay.Link{UpBytesPerSecond: 200_000, DownBytesPerSecond: 200_000})
			harness.Run(t, "kvorum", "--server", m.cluster.URLs[0], command, "nats-kv", "nats://"+link.Address)
			m.wantEqual()
		})
	}
}
