package logins

import (
	"context"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// SetRoute has a local route subscribe in the accounts of all present and future principals.
func (l *Logins) SetRoute(r *localroute.Route) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.route.Store(r)
	localroute.Subscribe(r, accounts.KV)
	for account := range l.accounts {
		localroute.Subscribe(r, account)
	}
}

// Route returns the route of SetRoute, or nil.
func (l *Logins) Route() *localroute.Route { return l.route.Load() }

// serves reports whether Kvorum is sure to answer a request on a subject. A request on another subject may get no reply, or the
// server's "no responders" status, which the server does not count as a delivered message. serves cannot simply check for
// subscribers, because the server maps the subject to another one later.
func (l *Logins) serves(subject string) bool {
	if ops.Find(subject).Has(ops.Separate | ops.Fanout) { // the node that the subject names, or the watch fan-out, may not be running
		return false
	}
	return strings.HasPrefix(subject, "kv.") || accounts.Covered(subject, localroute.Subjects(l.route.Load()))
}

// SetNativeBacklog sets the function that returns the bytes of the unfinished native writes without a reply subject.
func (l *Logins) SetNativeBacklog(bytes func() int64) { l.nativeBacklog.Store(&bytes) }

// PlainBacklog returns the bytes of the unfinished writes without a reply subject, in both APIs.
func (l *Logins) PlainBacklog() int64 {
	bytes := localroute.Backlog(l.route.Load())
	if native := l.nativeBacklog.Load(); native != nil {
		bytes += (*native)()
	}
	return bytes
}

// extendRoute subscribes the local route (see SetRoute) in a new account, before the account's first client can send a request.
func (l *Logins) extendRoute(account string) {
	if r := l.route.Load(); r != nil {
		localroute.Subscribe(r, account)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = r.Flush(ctx) // if this fails, the client is let in anyway, and may see "no responders" for a moment
	}
}
