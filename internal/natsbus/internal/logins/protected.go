package logins

import (
	"errors"
	"net"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// errProtected is the refusal of protected mode. Only nats.js needs usage.ProtectedModeSuffix, without which it would ignore the
// error and wait for its timeout. nats.go and nats.c look for those words at the start, so they print this text and keep reconnecting.
var errProtected = errors.New(usage.ProtectedMode + "authentication is disabled, so this node admits only loopback clients: " +
	"run `kvorum auth enable --secret-file FILE`, or start the nodes with --allow-anonymous" + usage.ProtectedModeSuffix)

var errProtectedWebSocket = errors.New(usage.ProtectedMode + "authentication is disabled, and a WebSocket client may be behind a proxy: " +
	"run `kvorum auth enable --secret-file FILE`, or start the nodes with --allow-anonymous; " +
	"for development, list only local pages in --websocket-origins, such as http://localhost:5173" + usage.ProtectedModeSuffix)

// refusalDelay is how long a refused connection stays open. nats.js writes CONNECT and PING separately, and would report only a
// broken pipe if the socket closed in between.
const refusalDelay = 20 * time.Millisecond

// checkAnonymous returns an error unless a client may have the full access that there is while authentication is disabled.
func (l *Logins) checkAnonymous(c server.ClientAuthentication, proof Credentials) error {
	if l.cfg.AllowAnonymous || proof.Proven != "" {
		return nil
	}
	if state := c.GetTLSConnectionState(); state != nil && len(state.VerifiedChains) > 0 {
		return nil
	}
	socket := natsx.Socket(c)
	websocket, forwarded := natsx.WebSocket(c)
	switch {
	// The sidecar of a service mesh connects from a loopback address too, but to the address of the pod.
	case socket == nil || !isLoopback(socket.RemoteAddr()) || !isLoopback(socket.LocalAddr()) || forwarded:
		return errProtected
	// The server hides most of the headers by which a proxy is known.
	case websocket && !l.cfg.OnlyLocalPages:
		return errProtectedWebSocket
	}
	return nil
}

func isLoopback(address net.Addr) bool {
	tcp, ok := address.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// refuseAnonymous tells a client, and now and then the log, why the client is not admitted.
func (l *Logins) refuseAnonymous(c server.ClientAuthentication, address string, refusal error) {
	natsx.QueueError(c, refusal)
	l.protectedLog.Do(func() { l.srv.Warnf("refused the client at %s: %v", address, refusal) })
	time.Sleep(refusalDelay)
}
