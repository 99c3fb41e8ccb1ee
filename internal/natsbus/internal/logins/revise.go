package logins

import (
	"math"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
)

// Revise returns the ids of the connections that must be closed after a change of users, and whether anonymous clients are now
// refused. See natsbus.ClientBus.Revise.
func (l *Logins) Revise(now func(string) (accounts.Client, bool)) (ended []uint64, required bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revision++
	if _, ok := l.granted[""]; !ok {
		l.granted[""] = nil
	}
	links := leafs.ByPrincipal(l.srv)
	for principal, grants := range l.granted {
		clients := l.clients(principal)
		connected := slices.Concat(clients, links[principal])
		if len(connected) == 0 && principal != "" {
			delete(l.granted, principal)
			continue
		}
		client, ok := whoIs(principal, now)
		if ok && client.Principal == principal && !slices.ContainsFunc(grants, func(before accounts.Client) bool { return lacks(client, before) || filtered(before, client) }) {
			l.granted[principal] = []accounts.Client{client}
			if slices.ContainsFunc(grants, func(before accounts.Client) bool { return !equal(client, before) }) {
				ended = append(ended, l.outdate(client, clients, links[principal])...)
			}
			continue
		}
		delete(l.granted, principal)
		ended = append(ended, connected...)
		required = required || principal == ""
	}
	return ended, required
}

// clients are the ids of a principal's clients.
func (l *Logins) clients(principal string) (ids []uint64) {
	account := principal
	if principal == "" {
		account = accounts.KV
	}
	all, err := l.srv.Connz(&server.ConnzOptions{Account: account, Limit: math.MaxInt})
	if err != nil {
		return nil // Connz fails only for invalid options
	}
	for _, c := range all.Conns {
		if !l.own[c.Cid] {
			ids = append(ids, c.Cid)
		}
	}
	return ids
}

// equal reports whether two logins have the same Since and the same permissions.
func equal(c, other accounts.Client) bool {
	return c.Since == other.Since && slices.Equal(c.Allow, other.Allow) && slices.Equal(c.Deny, other.Deny) &&
		slices.Equal(c.InboxPrefixes, other.InboxPrefixes)
}

// lacks compares the identity with which a client logged in (before) with its principal's current identity (c). It reports
// whether the client must log in again. That is so if Since has changed, or if the old identity allows a subscription that the
// current one does not. lacks may report true needlessly if a subject is covered only by several of c's subjects together.
func lacks(c, before accounts.Client) bool {
	if c.Since != before.Since {
		return true
	}
	if slices.ContainsFunc(before.Allow, func(subject string) bool { return !accounts.Covered(subject, c.Allow) }) {
		return true
	}
	return slices.ContainsFunc(c.Deny, func(denied string) bool {
		return !accounts.Covered(denied, before.Deny) &&
			slices.ContainsFunc(before.Allow, func(s string) bool { return server.SubjectsCollide(s, denied) })
	})
}

// filtered reports whether a client's identity at its login (before) was denied a subject that the current identity (c) is not
// denied. In that case all of the principal's connections must log in again. The server silently filters denied events out of
// present and future wildcard subscriptions instead of refusing them, so any connection may be affected.
func filtered(before, c accounts.Client) bool {
	return slices.ContainsFunc(before.Deny, func(denied string) bool { return !accounts.Covered(denied, c.Deny) })
}

// whoIs returns a principal's current identity, from the function now. For the principal of anonymous leaf nodes, it asks for the
// anonymous principal instead.
func whoIs(principal string, now func(string) (accounts.Client, bool)) (accounts.Client, bool) {
	if principal != accounts.PrincipalLeaf {
		return now(principal)
	}
	client, ok := now("")
	return accounts.AtLeaf(client), ok
}
