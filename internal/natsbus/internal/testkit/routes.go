package testkit

import (
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Called returns the addresses that a server connects to by itself.
func Called(t *testing.T, srv *server.Server) []string {
	t.Helper()
	all, err := srv.Varz(nil)
	must.OK(t, err)
	return slices.Sorted(slices.Values(all.Cluster.URLs))
}
