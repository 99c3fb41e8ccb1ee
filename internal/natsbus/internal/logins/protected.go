package logins

import (
	"errors"
	"net"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// errProtected is not one of NATS's authorization errors. So stock clients print it, and those that were connected keep
// reconnecting until authentication is enabled.
var errProtected = errors.New(usage.ProtectedMode + "authentication is disabled, so this node admits only loopback clients: " +
	"run `kvorum auth enable --secret-file FILE`, or start the nodes with --allow-anonymous")

// mayBeAnonymous reports whether a client may have the full access that there is while authentication is disabled.
func (l *Logins) mayBeAnonymous(c server.ClientAuthentication, proof Credentials) bool {
	if l.cfg.AllowAnonymous || proof.Proven != "" {
		return true
	}
	if state := c.GetTLSConnectionState(); state != nil && len(state.VerifiedChains) > 0 {
		return true
	}
	from, ok := c.RemoteAddress().(*net.TCPAddr)
	return ok && from.IP.IsLoopback()
}

// refuseAnonymous tells a client, and now and then the log, why the client is not admitted.
func (l *Logins) refuseAnonymous(c server.ClientAuthentication, address string) {
	natsx.QueueError(c, errProtected)
	l.protectedLog.Do(func() { l.srv.Warnf("refused the client at %s: %v", address, errProtected) })
}
