package logins

import (
	"math"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/leafs"
)

// Revise gives the ids of the connections to end, and whether anonymous clients are refused.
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
func equal(c, other accounts.Client) bool {
	return c.Since == other.Since && slices.Equal(c.Allow, other.Allow) && slices.Equal(c.Deny, other.Deny) &&
		slices.Equal(c.InboxPrefixes, other.InboxPrefixes)
}

// lacks reports whether a client that got before must log in again or could subscribe to
// something that c cannot. It may also say so of one that could not, where several subjects
// together cover another.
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

// filtered reports whether before is denied a subject that c is not. The server leaves such events out of present and
// future wildcard subscriptions without refusing them, so any connection may be affected.
func filtered(before, c accounts.Client) bool {
	return slices.ContainsFunc(before.Deny, func(denied string) bool { return !accounts.Covered(denied, c.Deny) })
}

// whoIs asks now about a principal, and of leaf nodes without one about anonymous clients.
func whoIs(principal string, now func(string) (accounts.Client, bool)) (accounts.Client, bool) {
	if principal != accounts.PrincipalLeaf {
		return now(principal)
	}
	client, ok := now("")
	return accounts.AtLeaf(client), ok
}
