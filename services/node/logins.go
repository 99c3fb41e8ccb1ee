package node

import (
	"cmp"
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	"github.com/kvorum/kvorum/libs/natsbus"
)

const (
	// switchGrace is how long connections stay after users have begun to count, or ceased
	// to: whoever asked for that hears that it is done. All requests are judged meanwhile,
	// and authBarrier withholds events.
	switchGrace = 200 * time.Millisecond
)

// logins finds out who clients are.
type logins struct {
	node      *Node
	passwords *passwords

	due     chan struct{}              // the users may have changed
	revised atomic.Pointer[auth.State] // by which the connections are right
	barrier authBarrier
}

func newLogins(n *Node) *logins {
	l := &logins{node: n, passwords: newPasswords(max(1, runtime.GOMAXPROCS(0)/2)), due: make(chan struct{}, 1)}
	l.revised.Store(n.published().Auth)
	l.barrier.enforced.Store(authEpoch(l.revised.Load()))
	return l
}

// check finds the user with a name and a password, for somebody who comes from somewhere.
func (l *logins) check(ctx context.Context, judge *auth.View, from, name, password string) (*command.AuthUser, error) {
	u := judge.Users[name]
	right, err := l.passwords.right(ctx, from, name, password, u.GetPassword())
	if err == nil && !right {
		err = api.Errorf(api.KindLoginFailed, "wrong name or password")
	}
	if err != nil {
		return nil, err
	}
	return u, nil
}

// login tells the client bus who a client is.
func (l *logins) login(c natsbus.Credentials) (natsbus.Client, error) {
	p := l.node.published()
	if c.Proven != "" {
		if p.Judge != nil {
			l.node.responder.audit.connected(c, c.Proven, nil)
		}
		return clientOf(p, c.Proven), nil
	}
	switch {
	case l.node.behind.Load() && (p.Judge != nil || l.node.seat.users.Load()):
		return natsbus.Client{}, errNotCaughtUp
	case p.Judge == nil:
		return natsbus.Client{}, nil
	}
	u, err := l.user(p.Judge, c)
	if err != nil {
		l.node.responder.audit.connected(c, cmp.Or(c.User, c.Certificate, c.Nkey), err)
		return natsbus.Client{}, err
	}
	l.node.responder.audit.connected(c, u.Name, nil)
	return clientOf(p, auth.ID(u)), nil
}

var errNotCaughtUp = api.Errorf(api.KindUnavailable, "this node does not know yet who may log in: try another, or again in a moment")

// user is who a client has proved to be.
func (l *logins) user(judge *auth.View, c natsbus.Credentials) (*command.AuthUser, error) {
	switch {
	case c.Nkey != "":
		for _, u := range judge.Users {
			for _, k := range u.Nkeys {
				if k == c.Nkey {
					return u, nil
				}
			}
		}
		return nil, api.Errorf(api.KindLoginFailed, "no user has the nkey %s", c.Nkey)
	case c.Token != "":
		return l.holder(judge, c.Token)
	case c.User != "":
		host, _, _ := net.SplitHostPort(c.Address) // else all are from one
		ctx, cancel := context.WithTimeout(l.node.ctx, passwordPatience)
		defer cancel()
		return l.check(ctx, judge, host, c.User, c.Password)
	case c.Certificate != "":
		if u := judge.Users[c.Certificate]; u != nil {
			return u, nil
		}
		return nil, api.Errorf(api.KindLoginFailed, "there is no user %q, whom the certificate names", c.Certificate)
	}
	return nil, api.Errorf(api.KindUnauthenticated, "users must log in")
}

// clientOf is what the bus is to know of a principal.
func clientOf(p *mvcc.Published, principal string) natsbus.Client {
	if p.Judge == nil {
		return natsbus.Client{}
	}
	s := p.Judge.Subjects(principal)
	return natsbus.Client{Principal: principal, Since: p.Judge.User(principal).GetSince(), Allow: s.Allow, Deny: s.Deny}
}

// look has the connections revised if users or roles have changed, and wakes who follows
// the feed: they pass events on to users.
func (l *logins) look() {
	if l.node.published().Auth != l.revised.Load() {
		l.node.recent.again()
		select {
		case l.due <- struct{}{}:
		default:
		}
	}
}

// run ends the connections of those who may do less than before, until ctx ends.
func (l *logins) run(ctx context.Context) {
	if web := l.node.cfg.WebTokens; web != nil {
		l.node.log.Info("accepting JSON web tokens", "algorithms", web.methods, "signing", web.sign != nil)
	}
	if l.node.published().Judge != nil {
		l.tell() // that clients must log in
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.due:
			l.revise(ctx)
		}
	}
}

func (l *logins) revise(ctx context.Context) {
	users := l.node.published().Auth
	defer l.barrier.enforced.Store(authEpoch(users))
	if users.Settings.Enabled {
		l.node.locks.judgeAgain()
	}
	if users.Settings.Enabled == l.revised.Load().Settings.Enabled {
		l.tell()
		l.revised.Store(users)
		return
	}
	// All connections end. Nobody who waits for that could be told.
	l.revised.Store(users)
	if users.Settings.Enabled {
		l.barrier.waiting.Add(1)
		go func() {
			defer l.barrier.waiting.Add(-1)
			l.node.awaitEnforced(ctx, authEpoch(users))
		}()
	}
	select {
	case <-time.After(switchGrace):
	case <-ctx.Done():
	}
	l.tell()
}

// note has the node know whether clients must log in also when it has lost its state: it
// would take them for nobody, and the others would refuse what they ask. A state that is
// behind may not know yet that they must.
func (l *logins) note() {
	users := l.node.published().Judge != nil
	if (users || !l.node.behind.Load()) && l.node.seat.users.Swap(users) != users {
		l.node.tellCircle()
	}
}

// tell has the client bus compare its connections with what the state says.
func (l *logins) tell() {
	l.note()
	p := l.node.published()
	l.node.clients.Revise(func(principal string) (natsbus.Client, bool) {
		known := principal == auth.System || principal == auth.Gateway || p.Judge.User(principal) != nil
		if principal == auth.Anonymous || p.Judge == nil {
			known = (principal == auth.Anonymous) == (p.Judge == nil)
		}
		return clientOf(p, principal), known
	})
}
