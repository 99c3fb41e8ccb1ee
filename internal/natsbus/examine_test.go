package natsbus

import (
	"context"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
)

// A server of the client bus that is alone says why.
func TestRoutesAreExplained(t *testing.T) {
	t.Parallel()
	other := startClient(t, clientConfig("a", "127.0.0.1:0"))
	for says, change := range map[string]func(*ClientConfig){
		"--secret-file":   func(c *ClientConfig) { c.Secret = "guess" },
		"--cluster-token": func(c *ClientConfig) { c.ClusterName = "other" },
	} {
		cfg := clientConfig("b", "127.0.0.1:0")
		cfg.Routes = []string{other.RouteAddress()}
		var log testkit.LogBuffer
		cfg.Logger = log.Logger()
		change(&cfg)
		b := startClient(t, cfg)
		ctx, cancel := context.WithCancel(t.Context())
		go b.ExplainRoutes(ctx)
		mustEventually(t, says+" is named", func() bool {
			return log.Contains("no route to other servers of the client bus: ") && log.Contains(says)
		})
		cancel()
	}
}
