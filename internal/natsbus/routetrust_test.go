package natsbus

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A server closes its routes to a peer of a removed CA, whichever side dialed, even though the
// peer still trusts both CAs.
func TestRemovedCAClosesRoutes(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		must.OK(t, err)
	}
	kept, removed := testkit.NewWorld(t), testkit.NewWorld(t)
	keptCA, err := os.ReadFile(kept.CA.Files().CA)
	check(err)
	removedCA, err := os.ReadFile(removed.CA.Files().CA)
	check(err)
	start := func(w testkit.World, name string) (bus *ClientBus, caFile string) {
		files, err := w.CA.Issue(authority.Request{Kind: certs.Node, Name: name}, true)
		check(err)
		files.CA = filepath.Join(t.TempDir(), "ca.crt")
		check(os.WriteFile(files.CA, slices.Concat(keptCA, removedCA), 0o600))
		source, err := files.Load(slog.New(slog.DiscardHandler))
		check(err)
		cfg := clientConfig(name, "127.0.0.1:0")
		cfg.RouteTLS, err = source.NodeConfig()
		check(err)
		return startClient(t, cfg), files.CA
	}
	for _, dials := range []bool{true, false} {
		a, caFile := start(kept, "a")
		b, _ := start(removed, "b")
		if dials {
			check(a.SetRoutes([]string{b.RouteAddress()}))
		} else {
			check(b.SetRoutes([]string{a.RouteAddress()}))
		}
		mustEventually(t, "the pooled and the pinned route", func() bool { return a.server.NATS.NumRoutes() == 2 })
		check(os.WriteFile(caFile, keptCA, 0o600))
		mustEventually(t, "no route", func() bool { return a.server.NATS.NumRoutes() == 0 })
	}
}
