package natsbus

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// closeAt closes a connection when its login expires. Unlike the server's own deadline, it sends
// no error: clients count that as an authorization error, and give up after two.
func (l *logins) closeAt(c server.ClientAuthentication, expiry time.Time) {
	natsx.SetLoginTimer(c, time.Until(expiry), func() {
		if l.srv.DisconnectClientByID(c.GetID()) == nil {
			return
		}
		if socket := natsx.Socket(c); socket != nil { // a leaf node that the server has not listed yet
			_ = socket.Close()
		}
	})
}
