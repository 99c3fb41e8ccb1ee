package embedded

import (
	"crypto/subtle"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// Secrets are the cluster secrets that a server accepts. It presents only the primary one.
type Secrets struct {
	Primary   string
	Secondary string // empty except during a rotation
}

// Accept reports whether a credential is derived from one of the secrets.
func (s Secrets) Accept(credential string, derive func(secret string) string) bool {
	return Equal(credential, derive(s.Primary)) || (s.Secondary != "" && Equal(credential, derive(s.Secondary)))
}

// RouteAuth authenticates incoming routes. It is needed because the NATS server's own options allow only one route password, and
// a rotation of the secret needs two. The server also calls RouteAuth for existing routes when its options are reloaded.
type RouteAuth struct {
	Bus   string
	srv   *server.Server
	guard *Guard
	log   *Log
	Secrets
}

// Check implements server.Authentication.
func (a *RouteAuth) Check(c server.ClientAuthentication) bool {
	opts := c.GetOpts()
	if opts.Username != RouteUser || !a.Accept(opts.Password, func(secret string) string { return RoutePassword(a.Bus, secret) }) {
		return false
	}
	if id, examines := strings.CutPrefix(opts.Name, examination); examines && a.guard.isDuplicate(id) {
		natsx.QueueError(c, errors.New(Duplicate))
		a.log.refused.Store(c.GetID(), true)
		return false
	}
	if a.guard.refuses(opts.Name) || a.guard.isDuplicate(opts.Name) { // close without an authorization error, so that neither server blames the secret
		a.guard.refuse(c)
		a.log.refused.Store(c.GetID(), true)
		return false
	}
	time.Sleep(collisionDelay(a.srv, opts.Name, c.GetID(), ShortestRoundTrip(natsx.Socket(c))))
	return true
}

// Equal compares credentials in constant time.
func Equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
