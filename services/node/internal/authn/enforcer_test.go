package authn

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// fakeNode is a state with one anonymous connection.
type fakeNode struct {
	state           atomic.Pointer[mvcc.Published]
	closed, revoked atomic.Bool
}

func (n *fakeNode) State() *mvcc.Published          { return n.state.Load() }
func (*fakeNode) Behind() bool                      { return false }
func (n *fakeNode) Revoked()                        { n.revoked.Store(true) }
func (*fakeNode) Enforced(uint64)                   {}
func (*fakeNode) ReleaseAccounts(func(string) bool) {}
func (n *fakeNode) Revise(permissions func(string) (natsbus.Client, bool)) {
	_, keep := permissions(auth.Anonymous)
	n.closed.Store(!keep)
}

// Events from after authentication was enabled wait until anonymous connections are closed.
func TestBarrierOpensAfterConnectionsClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, view := &fakeNode{}, cluster.NewView(cluster.Options{Name: "one", DataDir: t.TempDir()})
		n.state.Store(&mvcc.Published{Auth: &auth.State{Settings: &command.AuthSettings{Revision: 3}}})
		e := NewEnforcer(NewUsers(n), view, nil, n)
		go e.Run(t.Context(), n)
		synctest.Wait()
		if e.Check() || !e.AwaitBarrier(t.Context(), n.State()) {
			t.Fatal("nothing has changed, but the enforcer has work")
		}
		enabled := &auth.State{Settings: &command.AuthSettings{Revision: 3, Enabled: true}}
		n.state.Store(&mvcc.Published{Auth: enabled, Judge: auth.NewView(enabled)})
		if !e.Check() || !e.AwaitBarrier(t.Context(), n.State()) {
			t.Fatal("the change is not enforced")
		}
		if !n.closed.Load() || !n.revoked.Load() || !view.AuthEnabled.Load() {
			t.Errorf("behind the barrier: closed %t, revoked %t, recorded %t", n.closed.Load(), n.revoked.Load(), view.AuthEnabled.Load())
		}
	})
}
