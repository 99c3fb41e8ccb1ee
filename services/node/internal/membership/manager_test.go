package membership

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// fakeRaft has the state and the role that a test gives it.
type fakeRaft struct {
	Raft
	state mvcc.Published
	role  replica.Role
}

func (r *fakeRaft) State() *mvcc.Published  { return &r.state }
func (r *fakeRaft) Role() replica.Role      { return r.role }
func (r *fakeRaft) Do(func(*member.Member)) {}

// pair is the manager of node a, with a real data directory and peer bus, and a scripted node b.
type pair struct {
	*Manager
	raft   *fakeRaft
	other  uint64 // the id of b
	failed error  // what the manager has stopped the node with

	mu     sync.Mutex
	answer func(*nats.Msg)
}

func startPair(t *testing.T) *pair {
	t.Parallel()
	return newPair(t)
}

func newPair(t *testing.T) *pair {
	var peers []cluster.Peer
	for _, name := range []string{"a", "b"} {
		address, reserved, err := svc.ReserveFree()
		must.OK(t, err)
		t.Cleanup(func() { reserved.Close() })
		peers = append(peers, cluster.Peer{Name: name, Address: address})
	}
	log, gate := slog.New(slog.DiscardHandler), NewGate(&inbox{})
	start := func(self cluster.Peer) (*cluster.View, *cluster.Peers) {
		view := cluster.NewView(cluster.Options{Name: self.Name, Peers: peers, PeerListen: self.Address, Secret: "the secret of this test", DataDir: t.TempDir(), Log: log})
		bus := must.In(t).Get(view.StartPeers(waittest.Context(t), gate))
		t.Cleanup(func() { bus.Close() })
		return view, bus
	}
	view, bus := start(peers[0])
	_, otherBus := start(peers[1])
	data := must.In(t).Get(view.Open())
	t.Cleanup(func() { must.OK(t, data.Store.Close()) })
	must.OK(t, data.Update(func(m *roster.Membership) { m.Incarnation, m.State = 1, roster.StateMember }))

	p := &pair{raft: &fakeRaft{}, other: peers[1].ID()}
	p.Manager = New(Options{Log: log, Fail: func(err error) { p.failed = err }}, p.raft, data, bus, gate)
	must.OK(t, p.Join(t.Context()))
	p.extendChain()
	otherBus.HandleForward(func(m *nats.Msg) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.answer(m)
	})
	return p
}

func (p *pair) script(answer func(*nats.Msg)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = answer
}

// replyWith makes b answer every hello in the same way, and waits until a hears that.
func (p *pair) replyWith(t *testing.T, reply roster.HelloReply) {
	p.script(func(m *nats.Msg) { cluster.Respond(m, reply) })
	waittest.Until(t, "an answer of b", func() bool {
		return len(p.peers.Broadcast[roster.HelloReply](t.Context(), cluster.SubjectHello, roster.Hello{Version: roster.Version})) == 1
	})
}

func TestHandshake(t *testing.T) {
	p := startPair(t)
	p.raft.state = mvcc.Published{Index: 100, Roster: &command.Roster{Uid: "ours"}}
	p.raft.role.Term = 5
	own := p.data.Store.Lineage().Chain
	newer := own.Extend(1, cluster.NewIncarnation)
	foreign := roster.Membership{Roster: &command.Roster{Uid: "theirs"}}
	for name, c := range map[string]struct {
		reply roster.HelloReply
		want  error
		stops bool
	}{
		"the peer knows this data":         {roster.HelloReply{Heard: []roster.Link{own.Newest()}}, nil, false},
		"the peer knows newer data":        {roster.HelloReply{Heard: []roster.Link{newer.Newest()}}, cluster.ErrRolledBack, true},
		"the leader has all entries":       {roster.HelloReply{Leading: true, Term: 5, Committed: 100}, nil, false},
		"the leader lacks applied entries": {roster.HelloReply{Leading: true, Term: 5, Committed: 99}, cluster.ErrForgotten, true},
		"a deposed leader lacks them":      {roster.HelloReply{Leading: true, Term: 4, Committed: 99}, nil, false},
		"a leader of another cluster":      {roster.HelloReply{Membership: foreign, Leading: true}, cluster.ErrOtherCluster, false},
		"a follower of another cluster":    {roster.HelloReply{Membership: foreign}, cluster.ErrOtherCluster, false},
	} {
		p.replyWith(t, c.reply)
		p.failed = nil
		p.gate.verified.Clear()
		var err error
		waittest.Until(t, "a handshake that does not time out", func() bool {
			_, err = p.handshake(t.Context(), p.other)
			return !errors.Is(err, context.DeadlineExceeded)
		})
		_, open := p.gate.verified.Load(p.other)
		if !errors.Is(err, c.want) || (p.failed != nil) != c.stops || open != (c.want == nil) {
			t.Errorf("%s: the handshake returns %v, the node stops with %v, and the gate is open: %v", name, err, p.failed, open)
		}
	}
}

func TestUpgradeWaitsForEveryMemberThatStays(t *testing.T) {
	p := startPair(t)
	current := roster.HelloReply{State: roster.StateMember, Version: roster.Version, Self: &command.Member{Id: p.other}}
	agrees := func() bool {
		ready, _ := p.agreed(t.Context())
		return len(ready.GetMembers()) == 2
	}
	p.replyWith(t, current)
	waittest.Until(t, "the agreement of both members", agrees)

	older, rebuilding := current, current
	older.Version--
	rebuilding.State = roster.StateReplaced
	for name, reply := range map[string]roster.HelloReply{"is older": older, "is rebuilding": rebuilding} {
		p.replyWith(t, reply)
		if ready, missing := p.agreed(t.Context()); ready != nil || len(missing) != 1 {
			t.Errorf("a member %s, but the version is raised for %v, and waits for %q", name, ready, missing)
		}
	}

	_, _, err := p.Plan(&command.Roster{}, &kvpb.MemberRemoveRequest{Name: "b"})
	if api.KindOf(err) != api.KindUnavailable || !agrees() {
		t.Errorf("the upgrade waits for a member whose removal was requested: %v", err)
	}
}

func TestLeave(t *testing.T) {
	p := startPair(t)
	p.raft.role.Leader = p.other
	p.replyWith(t, roster.HelloReply{})
	// leave has the leader refuse the first removals with the given errors, and returns the node's state.
	leave := func(refusals ...api.Kind) string {
		p.script(func(m *nats.Msg) {
			var ask kvpb.MemberRemoveRequest
			if proto.Unmarshal(m.Data, &ask) != nil || ask.Id != p.data.NodeID {
				return // a late hello
			}
			_ = m.RespondMsg(&nats.Msg{Header: nats.Header{api.HeaderError: {string(refusals[0])}}})
			if len(refusals) > 1 {
				refusals = refusals[1:]
			}
		})
		p.Leave(waittest.Context(t))
		return p.data.Get().State
	}
	state := leave(api.KindBadRequest)
	if state != roster.StateMember {
		t.Errorf("after a final refusal, the node is %q", state)
	}
	// An attempt that has timed out may take effect, and the next one then finds no such member.
	state = leave(api.KindTimeout, api.KindNotFound)
	if state != roster.StateRemoved {
		t.Errorf("after its removal, the node is %q", state)
	}
}

// routes reports each update of the client bus's routes.
type routes chan struct{}

func (r routes) SetRoutes([]string) error {
	r <- struct{}{}
	return nil
}

func TestRosterIsStoredAndRemovalStopsTheNode(t *testing.T) {
	p := startPair(t)
	known := proto.CloneOf(p.data.Roster())
	known.Version, known.Changes = 1, 1
	p.raft.state.Roster = known
	applied, ended := make(routes), make(chan struct{})
	go func() {
		defer close(ended)
		p.reconcile(waittest.Context(t), applied)
	}()
	<-applied
	if p.data.Get().Roster.GetChanges() != 1 {
		t.Error("the data directory lacks the roster of the state")
	}
	if <-p.gate.unverified != p.other {
		t.Error("no handshake with the other member was requested")
	}

	without := proto.CloneOf(known)
	without.Changes, without.Removed = 2, []uint64{p.data.NodeID}
	p.data.Learn(without)
	for running := true; running; {
		select {
		case <-applied: // the first roster may be applied twice
		case <-ended:
			running = false
		}
	}
	if !errors.Is(p.failed, cluster.ErrRemoved) || p.data.Get().State != roster.StateRemoved {
		t.Errorf("the node stops with %v, and is %q", p.failed, p.data.Get().State)
	}
}
