package natsx

import (
	"reflect"

	"github.com/nats-io/nats-server/v2/server"
)

// SetMaxControlLine sets the size of the longest protocol line that one connection may send, from the server's next read on. A
// repeated CONNECT line still has the limit of the first CONNECT.
func SetMaxControlLine(c server.ClientAuthentication, bytes int32) {
	locked(c, func(client reflect.Value) { *field[int32](client, "mcl") = bytes })
}

// DropTokenAsUser clears a user name that is a copy of the token. A leaf node sends the token of its
// URL in both fields, and user names are logged.
func DropTokenAsUser(c server.ClientAuthentication) {
	locked(c, func(reflect.Value) {
		if opts := c.GetOpts(); opts.Username == opts.Token {
			opts.Username = ""
		}
	})
}

// Options returns a copy of what a client has sent in its last CONNECT. It may be called on any goroutine.
func Options(c server.ClientAuthentication) (opts server.ClientOpts) {
	locked(c, func(reflect.Value) { opts = *c.GetOpts() })
	return opts
}

// WebSocket reports whether a client has opened a WebSocket, and whether it has done so with a single IP address in X-Forwarded-For.
// The server discards any other value of that header, and ignores Forwarded.
func WebSocket(c server.ClientAuthentication) (websocket, forwarded bool) {
	locked(c, func(client reflect.Value) {
		ws := client.FieldByName("ws")
		websocket = !ws.IsNil()
		forwarded = websocket && *field[string](ws.Elem(), "clientIP") != ""
	})
	return websocket, forwarded
}
