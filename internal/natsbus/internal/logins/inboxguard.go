package logins

import (
	"regexp"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
)

// inboxGuard watches the server's log for refused subscriptions. If the subscription to a connection's reply inbox is refused,
// inboxGuard removes all of the connection's permissions. Otherwise the client's writes would be applied but never answered. The
// server reports a refusal only to its logger, but does so before it reads the connection's next message.
type inboxGuard struct {
	server.Logger
	logins *Logins
}

// inboxLike matches the inboxes of NATS's client libraries: a prefix, and then a NUID.
var inboxLike = regexp.MustCompile(`^[^*>]+\.[0-9A-Za-z]{22}(\.[^.]+)?$`)

// Errorf implements server.Logger.
func (g *inboxGuard) Errorf(format string, v ...any) {
	if r, ok := natsx.ParseViolation(format, v); ok && !r.Publish {
		g.logins.noteRefusal(r.Connection, r.Subject)
		if inboxLike.MatchString(r.Subject) && accounts.CheckReply(r.Subject) == nil && g.logins.block(r.Connection) {
			g.Warnf("a client's inbox prefix is not allowed, so its requests are refused: add the prefix to --inbox-prefixes")
		}
	}
	g.Logger.Errorf(format, v...)
}

// block refuses all further messages and subscriptions of a connection that is limited to a list of inbox prefixes. It reports
// whether it has blocked the connection.
func (l *Logins) block(id uint64) bool {
	c := l.srv.GetClient(id)
	if c == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	grants := l.granted[c.Account().GetName()]
	// Do not block a connection that has denied subjects. Replacing its permissions would remove the server's filter that keeps
	// denied events from its existing subscriptions.
	if len(grants) == 0 || slices.ContainsFunc(grants, func(g accounts.Client) bool { return len(g.Deny) > 0 }) {
		return false
	}
	connections.DenyAll(c)
	return true
}
