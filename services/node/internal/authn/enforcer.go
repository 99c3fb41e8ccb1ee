package authn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// switchGrace is how long connections stay open after authentication is enabled or disabled, so
// that the reply reaches whoever asked. Meanwhile all requests are authorized, and AwaitBarrier
// withholds events.
const switchGrace = 200 * time.Millisecond

// Connections are those of the client bus.
type Connections interface {
	Revise(permissions func(principal string) (natsbus.Client, bool))
	ReleaseAccounts(exists func(principal string) bool)
}

// Enforcer closes connections whose principals have lost rights.
type Enforcer struct {
	raft    State
	view    *cluster.View
	peers   *cluster.Peers
	clients Connections

	due      wait.Signal                // users or roles may have changed
	revised  atomic.Pointer[auth.State] // the state that the connections comply with
	enforced atomic.Uint64              // its authEpoch, stored once they are closed
	waiting  atomic.Int32               // for other members; raised before enforced
}

// NewEnforcer assumes that there are no connections from before the current state.
func NewEnforcer(raft State, view *cluster.View, peers *cluster.Peers, clients Connections) *Enforcer {
	e := &Enforcer{raft: raft, view: view, peers: peers, clients: clients, due: wait.NewSignal()}
	e.revised.Store(raft.State().Auth)
	e.enforced.Store(authEpoch(e.revised.Load()))
	return e
}

// Check must be called after every change of the state. It reports whether users or roles differ
// from those that the connections comply with.
func (e *Enforcer) Check() (changed bool) {
	changed = !e.current()
	if changed {
		e.due.Notify()
	}
	return changed
}

func (e *Enforcer) current() bool { return e.raft.State().Auth == e.revised.Load() }

// Run enforces changes until ctx ends. It calls revoked first whenever rights may have been lost.
func (e *Enforcer) Run(ctx context.Context, revoked func()) {
	if e.raft.State().Judge != nil {
		e.reviseConnections() // makes the bus ask for credentials
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.due:
			e.enforce(ctx, revoked)
		}
	}
}

func (e *Enforcer) enforce(ctx context.Context, revoked func()) {
	users := e.raft.State().Auth
	defer e.enforced.Store(authEpoch(users))
	if users.Settings.Enabled {
		revoked()
	}
	if users.Settings.Enabled == e.revised.Load().Settings.Enabled {
		e.reviseConnections()
		e.revised.Store(users)
		return
	}
	// All connections will close, including the one that waits for the reply: release that first.
	e.revised.Store(users)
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

// RecordEnabled copies the state's setting to the cluster view, which still has it when the node
// has lost its state. A state that is behind can only turn it on.
func (e *Enforcer) RecordEnabled() {
	enabled := e.raft.State().Judge != nil
	if (enabled || !e.raft.Behind()) && e.view.AuthEnabled.Swap(enabled) != enabled {
		e.view.Changed.Notify()
	}
}

func (e *Enforcer) reviseConnections() {
	e.RecordEnabled()
	p := e.raft.State()
	exists := func(principal string) bool {
		return principal == auth.System || principal == auth.Gateway || p.Judge.User(principal) != nil
	}
	e.clients.Revise(func(principal string) (natsbus.Client, bool) {
		known := exists(principal)
		if principal == auth.Anonymous || p.Judge == nil {
			known = (principal == auth.Anonymous) == (p.Judge == nil)
		}
		return clientOf(p, principal), known
	})
	if p.Judge != nil {
		e.clients.ReleaseAccounts(exists)
	}
}
