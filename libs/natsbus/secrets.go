package natsbus

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// secrets are the cluster secrets that a server accepts. It presents only the primary one.
type secrets struct {
	primary   string
	secondary string // empty except during a rotation
}

// accept reports whether a credential is derived from one of the secrets.
func (s secrets) accept(credential string, derive func(secret string) string) bool {
	return equal(credential, derive(s.primary)) || s.secondary != "" && equal(credential, derive(s.secondary))
}

// routeAuth authenticates incoming routes, for which the server's own options have room for only
// one password. The server also calls it for existing routes when its options are reloaded.
type routeAuth struct {
	bus string
	srv *server.Server
	secrets
}

// Check implements server.Authentication.
func (a *routeAuth) Check(c server.ClientAuthentication) bool {
	opts := c.GetOpts()
	if opts.Username != routeUser || !a.accept(opts.Password, func(secret string) string { return routePassword(a.bus, secret) }) {
		return false
	}
	time.Sleep(collisionDelay(a.srv, opts.Name, c.GetID(), shortestRoundTrip(natsx.Socket(c))))
	return true
}
