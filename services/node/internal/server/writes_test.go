package server

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// A lagging node learns of a revocation when it catches up, and must not defragment then.
func TestDefragmentIsAuthorizedAfterTheCatchUp(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.setUser(nil)
	s.raft.state.Auth.Users["alice"].Roles = []string{auth.Root}
	s.raft.state.Judge = auth.NewView(s.raft.state.Auth)

	got := s.sendTo(wire.Defragment, alice, &nats.Msg{Subject: api.SubjectDefragment + "a"})
	must.DeepEqual(t, s.raft.calls, []string{"await"})
	authorize := s.raft.pending[0]
	s.raft.pending = nil
	authorize()
	s.setUser(nil)
	s.raft.runPending()
	must.DeepEqual(t, got.kinds(), []api.Kind{api.KindPermissionDenied})
}
