package logins

import (
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
)

// A connection keeps the permissions that it had at its login, and the server forgets a subscription that it has refused. So if a
// client was refused a subscription that its user may now have, it is disconnected, whether the grant or the refusal came first.
// It then logs in and subscribes again.

// refusedBytesMax bounds the refused subjects that are kept for a connection.
const refusedBytesMax = 4096

// refused has the refused subscriptions of a connection.
type refused struct {
	subjects []string
	bytes    int  // of all subjects, also those beyond refusedBytesMax
	outdated bool // the user's permissions have changed since the login
}

// anyAllowed reports whether one of the refused subjects is now allowed. It also returns true if some subjects were not recorded.
func (r *refused) anyAllowed(allowed func(subject string) bool) bool {
	return r.bytes > refusedBytesMax || slices.ContainsFunc(r.subjects, allowed)
}

// refusedOf returns the record of a connection, which it creates if necessary. l.mu is locked.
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

// outdate marks the clients of a principal that has gained permissions as outdated, and returns the connections that must log in
// again. A leaf node reports no refusals, so its link is returned if a new login would import different events. The caller holds
// l.mu.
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
