package natsx

import (
	"reflect"

	"github.com/nats-io/nats-server/v2/server"
)

// LimitConnectLine makes the option MaxControlLine limit the CONNECT line too. From nats-server 2.15.4 on, CONNECT has an option
// of its own, which is 64 KiB by default in a server with TrustedKeys.
func LimitConnectLine(opts *server.Options) {
	if limit := reflect.ValueOf(opts).Elem().FieldByName("MaxConnectLine"); limit.CanInt() {
		limit.SetInt(int64(opts.MaxControlLine))
	}
}

// SetMaxControlLine sets the size of the longest protocol line that one connection may send, from the server's next read on. From
// nats-server 2.15.4 on, a repeated CONNECT line still has the limit of the first CONNECT.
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
