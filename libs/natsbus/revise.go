package natsbus

import (
	"math"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/leafs"
)

// closersMax is how many goroutines end connections at once.
const closersMax = 16

// Revise ends the connections of clients that may no longer do what they were allowed when
// they logged in. It is to be called after every change of users. now is asked once for
// each principal that is connected, the anonymous one ("") included, and says what Login
// would give its clients from now on, or false if it may not connect at all. The connections
// of a principal end if that is false, if Since is another one, or if there is a subject
// that it could subscribe to and no longer can. They come back by themselves and log in again.
//
// Logins wait while now runs, so it must return at once, and it must not call the bus. No
// login slips through: one that was complete before is in the list of connections, and for
// one that was under way, Login is asked again.
//
// The bus also learns here whether users count: they do if the anonymous principal may not
// connect. So it is to be called once at the start as well. From then on clients are told to
// log in, without which some do not send their credentials.
func (b *ClientBus) Revise(now func(principal string) (Client, bool)) {
	ended, required := b.logins.revise(now)
	if required {
		b.requireLogin() // first, for clients that reconnect
	}
	next := make(chan uint64)
	var wg sync.WaitGroup
	for range min(closersMax, len(ended)) {
		wg.Go(func() {
			for id := range next {
				_ = b.server.NATS.DisconnectClientByID(id) // fails if it has left
			}
		})
	}
	for _, id := range ended {
		next <- id
	}
	close(next)
	wg.Wait()
}

// requireLogin has the server tell clients that they must log in.
func (b *ClientBus) requireLogin() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.required || b.done {
		return
	}
	b.required = true
	opts, err := b.options(b.server.Password)
	if err == nil {
		b.server.Complete(opts)
		err = b.logins.reload(opts)
	}
	if err != nil {
		b.server.Log.Error("client bus: cannot tell clients that authentication is required", "error", err)
	}
}

// revise gives the ids of the connections to end, and whether anonymous clients are refused.
func (l *logins) revise(now func(string) (Client, bool)) (ended []uint64, required bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revision++
	if _, ok := l.granted[""]; !ok {
		l.granted[""] = nil
	}
	links := leafs.ByPrincipal(l.srv)
	for principal, grants := range l.granted {
		connected := append(l.connections(principal), links[principal]...)
		if len(connected) == 0 && principal != "" {
			delete(l.granted, principal)
			continue
		}
		client, ok := whoIs(principal, now)
		if ok && client.Principal == principal && !slices.ContainsFunc(grants, func(before Client) bool { return lacks(client, before) }) {
			l.granted[principal] = []Client{client}
			continue
		}
		delete(l.granted, principal)
		ended = append(ended, connected...)
		required = required || principal == ""
	}
	return ended, required
}

// connections are the ids of a principal's clients.
func (l *logins) connections(principal string) (ids []uint64) {
	account := principal
	if principal == "" {
		account = accounts.KV
	}
	all, err := l.srv.Connz(&server.ConnzOptions{Account: account, Limit: math.MaxInt})
	if err != nil {
		return nil // it is never refused with these options
	}
	for _, c := range all.Conns {
		if !l.own[c.Cid] {
			ids = append(ids, c.Cid)
		}
	}
	return ids
}

// equal reports whether two clients got the same.
func equal(c, other Client) bool {
	return c.Since == other.Since && slices.Equal(c.Allow, other.Allow) && slices.Equal(c.Deny, other.Deny)
}

// lacks reports whether a client that got before must log in again or could subscribe to
// something that c cannot. It may also say so of one that could not, where several subjects
// together cover another.
func lacks(c, before Client) bool {
	if c.Since != before.Since {
		return true
	}
	for _, subject := range before.Allow {
		if !accounts.Covered(subject, c.Allow) {
			return true
		}
	}
	return slices.ContainsFunc(c.Deny, func(denied string) bool {
		return !accounts.Covered(denied, before.Deny) &&
			slices.ContainsFunc(before.Allow, func(s string) bool { return server.SubjectsCollide(s, denied) })
	})
}

// whoIs asks now about a principal, and of leaf nodes without one about anonymous clients.
func whoIs(principal string, now func(string) (Client, bool)) (Client, bool) {
	if principal != accounts.PrincipalLeaf {
		return now(principal)
	}
	client, ok := now("")
	return accounts.AtLeaf(client), ok
}
