package logins

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
)

// A connection keeps the permissions that it had at its login, and the server forgets a subscription that it has refused. So a
// client is disconnected if it was refused a subscription that its user is now allowed. That applies whether the permission was
// granted before or after the refusal. The client then logs in and subscribes again.

// refusedBytesMax bounds the refused subjects that are kept for a connection.
const refusedBytesMax = 4096

// refused has the refused subscriptions of a connection.
type refused struct {
	subjects []string
	bytes    int  // the size of all refused subjects, including those not kept because of refusedBytesMax
	outdated bool // the user's permissions have changed since the login
}

// anyAllowed reports whether one of the refused subjects is now allowed. It also returns true if some subjects were not recorded.
func (r *refused) anyAllowed(allowed func(subject string) bool) bool {
	return r.bytes > refusedBytesMax || slices.ContainsFunc(r.subjects, allowed)
}

// refusedOf returns the record of a connection's refused subscriptions, and creates it if necessary. l.mu must be locked.
func (l *Logins) refusedOf(id uint64) *refused {
	if l.refused[id] == nil {
		if len(l.refused) > 2*l.srv.NumClients() {
			maps.DeleteFunc(l.refused, func(id uint64, _ *refused) bool { return l.srv.GetClient(id) == nil })
		}
		l.refused[id] = &refused{}
	}
	return l.refused[id]
}

// noteRefusal records a refused subscription, and closes the connection if a new login would allow it.
func (l *Logins) noteRefusal(id uint64, subject string) {
	c := l.srv.GetClient(id)
	if c == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.refusedOf(id)
	if !slices.Contains(r.subjects, subject) {
		r.bytes += len(subject)
		if r.bytes <= refusedBytesMax {
			r.subjects = append(r.subjects, subject)
		}
	}
	allows := func(client accounts.Client) bool { return accounts.MaySubscribe(client, l.cfg.InboxPrefixes)(subject) }
	if r.outdated && slices.ContainsFunc(l.granted[c.Account().GetName()], allows) {
		go l.Connections.Disconnect(id) // on another goroutine: closing logs, and the server holds its logger's lock
	}
}

// outdate is called when a principal has gained permissions. It marks the principal's clients as having outdated permissions, and
// returns the connections that must log in again. A leaf node does not report refused subscriptions, so its link is returned if a
// new login would import different events. The caller holds l.mu.
func (l *Logins) outdate(client accounts.Client, clients, links []uint64) (ended []uint64) {
	allowed := accounts.MaySubscribe(client, l.cfg.InboxPrefixes)
	for _, id := range clients {
		r := l.refusedOf(id)
		r.outdated = true
		if r.anyAllowed(allowed) {
			ended = append(ended, id)
		}
	}
	account, _ := accounts.Of(client, true)
	for _, id := range links {
		if link := l.srv.GetLeafNode(id); link != nil && link.Account().GetName() != account {
			ended = append(ended, id)
		}
	}
	return ended
}
