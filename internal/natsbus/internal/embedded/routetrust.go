package embedded

import (
	"crypto/tls"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// reverifyEvery is how often the certificates of established routes are verified again.
const reverifyEvery = time.Second

// reverifyRoutes periodically calls verify for the TLS connection of each route, until the server stops. It closes the routes
// that verify no longer accepts, for example because their CA was removed. The server reconnects them with the current
// certificates.
func (e *Server) reverifyRoutes(verify func(tls.ConnectionState) error) {
	for ; e.NATS.Running(); time.Sleep(wait.Aligned(reverifyEvery)) {
		for _, conn := range natsx.RouteConns(e.NATS) {
			if err := verify(conn.ConnectionState()); err != nil && conn.NetConn().Close() == nil {
				e.Log.Info("closed a route", "remote", conn.RemoteAddr().String(), "reason", err)
			}
		}
	}
}
