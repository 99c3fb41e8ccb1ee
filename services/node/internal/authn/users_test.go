package authn

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
)

// laggingNode has a state that does not advance.
type laggingNode struct{ fakeNode }

func (*laggingNode) Behind() bool { return true }

func (*laggingNode) Connected(natsbus.Credentials, string, error) {}

// nodeWithKey has one user, who has got an nkey at an auth revision.
func nodeWithKey(nkey string, revision uint64) *laggingNode {
	n, users := &laggingNode{}, &auth.State{
		Settings: &command.AuthSettings{Revision: revision, Enabled: true},
		Users:    map[string]*command.AuthUser{"web": {Id: 1, Name: "web", Nkeys: []string{nkey}, Since: revision}},
	}
	n.state.Store(&mvcc.Published{Auth: users, Judge: auth.NewView(users)})
	return n
}

func TestLaggingNodeAsksTheLeader(t *testing.T) {
	bus := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{Name: "one", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret"}))
	defer bus.Close()
	nc, leader := must.In(t).Get(bus.Internal()), NewUsers(nodeWithKey("new", 5))
	for _, subject := range []string{stamp.SubjectUsers, stamp.ViaFanOut + stamp.SubjectUsers} {
		n := nodeWithKey("old", 3)
		users := NewUsers(n)
		users.leader.Store(nc)
		users.stamped.Store(5)
		a := NewAuthenticator(t.Context(), users, new(atomic.Bool), n, Tokens{})
		login := func(nkey string) error { return must.Err(a.Connect(natsbus.Credentials{Nkey: nkey})) }
		if err := login("old"); !errors.Is(err, ErrNotCaughtUp) {
			t.Errorf("without a leader: %v", err)
		}
		sub := must.In(t).Get(nc.Subscribe(subject, func(m *nats.Msg) { must.OK(t, leader.Answer(m)) }))
		for nkey, want := range map[string]api.Kind{"old": api.KindLoginFailed, "new": api.KindOf(nil)} {
			var err error
			waittest.Until(t, "the leader's answer", func() bool { err = login(nkey); return !errors.Is(err, ErrNotCaughtUp) })
			if api.KindOf(err) != want {
				t.Errorf("the %s key with %s: %v", nkey, subject, err)
			}
		}
		must.OK(t, sub.Unsubscribe())
	}
}
