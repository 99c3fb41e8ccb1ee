package authn

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// switchGrace is how long connections stay open after authentication is enabled or disabled, so that the reply reaches the client
// that made the change. Meanwhile, each request is still checked against the new setting, and AwaitBarrier withholds events.
const switchGrace = 200 * time.Millisecond

// Connections gives access to the connections of the client bus.
type Connections interface {
	Revise(permissions func(principal string) (natsbus.Client, bool))
	ReleaseAccounts(exists func(principal string) bool)
}

// Enforcer closes connections whose principals have lost rights.
type Enforcer struct {
	raft    State
	users   *Users
	view    *cluster.View
	peers   *cluster.Peers
	clients Connections
	ending  chan string // see Disconnect

	revised  atomic.Pointer[auth.State] // the state that the connections comply with
	enforced atomic.Uint64              // the authEpoch of revised, stored once the connections are closed
	waiting  atomic.Int32               // calls of awaitMembers in progress; raised before enforced is stored
}

// NewEnforcer returns an Enforcer that assumes that all existing connections comply with the current users.
func NewEnforcer(users *Users, view *cluster.View, peers *cluster.Peers, clients Connections) *Enforcer {
	e := &Enforcer{raft: users.raft, users: users, view: view, peers: peers, clients: clients, ending: make(chan string)}
	e.revised.Store(users.current().state)
	e.enforced.Store(authEpoch(e.revised.Load()))
	return e
}

// Check must be called after every change of the state. It reports whether users or roles differ
// from those that the connections comply with.
func (e *Enforcer) Check() (changed bool) {
	changed = !e.current()
	if changed {
		e.users.changed.Notify()
	}
	return changed
}

func (e *Enforcer) current() bool { return e.users.current().state == e.revised.Load() }

// Observer is told of the steps in which a change is enforced.
type Observer interface {
	// Revoked is called whenever a principal may have lost rights, before any connection is closed for that change.
	Revoked()
	// Enforced is called once the connections are closed of all users whose credentials changed at or before the given auth
	// revision.
	Enforced(revision uint64)
}

// Run enforces changes until ctx ends.
func (e *Enforcer) Run(ctx context.Context, o Observer) {
	if e.raft.State().Judge != nil {
		e.reviseConnections() // makes the bus ask for credentials
	}
	e.complies(e.revised.Load(), o)
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.users.changed:
			e.enforce(ctx, o)
		case prefix := <-e.ending:
			e.reviseConnections(prefix)
		}
	}
}

func (e *Enforcer) enforce(ctx context.Context, o Observer) {
	users := e.users.current().state
	defer e.enforced.Store(authEpoch(users))
	if users.Settings.Enabled {
		o.Revoked()
	}
	if users.Settings.Enabled == e.revised.Load().Settings.Enabled {
		e.reviseConnections()
		e.complies(users, o)
		return
	}
	// All connections will be closed, including the one that waits for the reply to this change. So let that reply go out first.
	e.complies(users, o)
	if users.Settings.Enabled {
		e.waiting.Add(1)
		go func() {
			defer e.waiting.Add(-1)
			e.awaitMembers(ctx, authEpoch(users))
		}()
	}
	wait.Sleep(ctx, switchGrace)
	e.reviseConnections()
}

// complies records that the open connections comply with a state of the users and roles. It updates the auth revision in the
// node's request stamps (see package stamp) before e.revised, because the reply to the change waits only for e.revised.
func (e *Enforcer) complies(users *auth.State, o Observer) {
	o.Enforced(users.Settings.Revision)
	e.users.stamped.Store(users.Settings.Revision)
	e.revised.Store(users)
}

// RecordEnabled copies the setting of whether authentication is enabled from the state to the cluster view, which keeps the
// setting if the node loses its state. While the state is behind the leader's, the copy can be turned on but not off.
func (e *Enforcer) RecordEnabled() {
	enabled := e.raft.State().Judge != nil
	if (enabled || !e.raft.Behind()) && e.view.AuthEnabled.Swap(enabled) != enabled {
		e.view.Changed.Notify()
	}
}

// Disconnect closes the connections of the users whose names begin with a prefix. It returns once Run has received the request.
func (e *Enforcer) Disconnect(ctx context.Context, prefix string) {
	select {
	case e.ending <- prefix:
	case <-ctx.Done():
	}
}

// reviseConnections closes the connections that do not comply with the current users, and those of users whose names begin with
// one of the prefixes.
func (e *Enforcer) reviseConnections(prefixes ...string) {
	e.RecordEnabled()
	judge := e.users.current().judge
	exists := func(principal string) bool {
		return principal == auth.System || principal == auth.Gateway || judge.User(principal) != nil
	}
	e.clients.Revise(func(principal string) (natsbus.Client, bool) {
		known := exists(principal)
		if principal == auth.Anonymous || judge == nil {
			known = (principal == auth.Anonymous) == (judge == nil)
		}
		client := clientOf(judge, principal)
		return client, known && !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(client.Name, p) })
	})
	if judge != nil {
		e.clients.ReleaseAccounts(exists)
	}
}
