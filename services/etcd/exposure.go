package etcd

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/etcd/internal/store"
)

// exposedAt returns the listener's address if it is not a loopback address and requires no client certificate, and otherwise "".
// It also returns "" for a gateway inside a node, because the node reports that listener itself.
func (c *Config) exposedAt(address net.Addr) string {
	if tcp, ok := address.(*net.TCPAddr); !ok || tcp.IP.IsLoopback() || c.ClientCertAuth || c.Node != nil {
		return ""
	}
	return address.String()
}

// warnIfOpen logs a warning if clients need not authenticate, until ctx ends. It checks once for each new connection to a node.
// That is enough, because disabling authentication closes the gateway's connection.
func warnIfOpen(ctx context.Context, st *store.Store, address string, log *slog.Logger) {
	var asked uint64
	for more := true; more; more = wait.Idle(ctx, time.Second) {
		if connection := st.Client.Conn().Stats().Reconnects + 1; connection != asked {
			if auth, err := st.Client.AuthStatus(ctx); err == nil {
				if !auth.Enabled {
					log.Warn("anonymous clients can read and write every key: "+api.OpenListenerAdvice, "listeners", "etcd "+address)
				} else if auth.User != "" {
					log.Warn("every etcd client acts as the user of the gateway's NATS connection: connect to the nodes with --secret-file, or use --client-cert-auth",
						"user", auth.User, "listeners", "etcd "+address)
				}
				asked = connection
			}
		}
	}
}
