package server

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/authn"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/maintenance"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// fakeRaft is a leader that records what it is asked, and continues a request only when the test says so.
type fakeRaft struct {
	*raftnode.Node // nil: a method that the stages are not meant to call panics

	state     *mvcc.Published
	term      atomic.Uint64 // a timer reads it first, which orders the timer after the test's earlier changes
	now       int64
	calls     []string // "read", "await", "recall" and "propose", in order
	pending   []func() // the reads and recalls that have not run yet
	readErr   error    // if not nil, linearizable reads fail with this error
	recalled  *mvcc.Result
	proposals []replica.Proposal
}

func (f *fakeRaft) Started() bool          { return true }
func (f *fakeRaft) State() *mvcc.Published { return f.state }
func (f *fakeRaft) Role() replica.Role {
	return replica.Role{Term: f.term.Load(), Leading: true, Serving: true}
}
func (f *fakeRaft) Now() int64                   { return f.now }
func (f *fakeRaft) QuorumLatency() time.Duration { return 0 }
func (f *fakeRaft) Together(submit func())       { submit() }
func (f *fakeRaft) Submit([]byte)                {}

func (f *fakeRaft) Propose(p replica.Proposal) {
	f.calls = append(f.calls, "propose")
	f.proposals = append(f.proposals, p)
}

func (f *fakeRaft) OnLeader(p replica.Proposal, _ int, _ func(*member.Member, member.Request)) {
	f.proposals = append(f.proposals, p)
}

func (f *fakeRaft) Read(r raftnode.Reader, _ int64) {
	f.later("read", func() {
		if f.readErr != nil {
			r.Fail(f.readErr)
			return
		}
		r.Run(f.state)
	})
}

func (f *fakeRaft) Await(a member.Awaited) {
	f.later("await", func() { a.Reads[0].Tag.(raftnode.Reader).Run(f.state) })
}

func (f *fakeRaft) Recall(_ *command.Command, done func(mvcc.Result, bool, error)) {
	f.later("recall", func() {
		if f.recalled == nil {
			done(mvcc.Result{}, false, nil)
			return
		}
		done(*f.recalled, true, nil)
	})
}

func (f *fakeRaft) later(call string, run func()) {
	f.calls = append(f.calls, call)
	f.pending = append(f.pending, run)
}

// runPending runs the reads and recalls, including those that they cause.
func (f *fakeRaft) runPending() {
	for len(f.pending) > 0 {
		run := f.pending[0]
		f.pending = f.pending[1:]
		run()
	}
}

// commit gives a successful result to every proposal so far.
func (f *fakeRaft) commit() {
	proposals := f.proposals
	f.proposals = nil
	for _, p := range proposals {
		p.Tag.(raftnode.Proposer).Done(putResult)
	}
}

// proposedKeys returns the keys of the puts that have been proposed and not committed, in order, without their slash.
func (f *fakeRaft) proposedKeys() []string {
	var keys []string
	for _, c := range f.proposedCommands() {
		keys = append(keys, string(c.GetPut().GetKey()[1:]))
	}
	return keys
}

func (f *fakeRaft) proposedCommands() []*command.Command {
	var commands []*command.Command
	for _, p := range f.proposals {
		c := new(command.Command)
		if err := proto.Unmarshal(p.Command, c); err != nil {
			panic(err)
		}
		commands = append(commands, c)
	}
	return commands
}

var putResult = mvcc.Result{Response: &kvpb.PutResponse{Revision: 2}, Revision: 2}

// emptyStore is a store without keys. Tests do not change it, so subtests can share one.
type emptyStore struct {
	*badgerstore.Store
	state *mvcc.Published
	// fewIDs is the same state with so small a window of message ids that senders get only their share.
	fewIDs *mvcc.Published
}

func openEmptyStore(t testing.TB) emptyStore {
	st, err := badgerstore.Open(badgerstore.Config{Dir: t.TempDir()})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, st.Close()) })
	machine := must.In(t).Get(mvcc.Open(st.State(), 0))
	state := machine.Published()
	machine.ScaleWindow(1)
	must.In(t).Get(machine.Apply([]mvcc.Entry{{Index: 1, Term: 1}}))
	return emptyStore{st, state, machine.Published()}
}

// testServer is a Server with real admission, authentication, rate limits and disk space, on a fakeRaft.
type testServer struct {
	*Server
	raft  *fakeRaft
	store emptyStore
}

func newTestServer(t testing.TB, st emptyStore) *testServer {
	raft := &fakeRaft{now: 1}
	raft.term.Store(1)
	s := &testServer{raft: raft, store: st}
	s.setState(st.state)
	data := &cluster.Metadata{View: &cluster.View{}, Store: st.Store}
	log := slog.New(slog.DiscardHandler)
	fail := func(err error) { t.Errorf("the node stops: %v", err) }
	o := Options{
		Log: log, Fail: fail, Limits: mvcc.LimitsOf(nil), Raft: raft, Data: data, Floor: &routing.IDFloor{}, CheckVersion: func() *api.Error { return nil },
		Auth:        authn.NewAuthenticator(t.Context(), authn.NewUsers(raft), new(atomic.Bool), nil, authn.Tokens{}),
		Maintenance: maintenance.New(maintenance.Options{Log: log, Fail: fail}, raft, data, nil),
		Usage:       limits.Members{Ledger: limits.NewLedger("a", raft.State, nil)},
	}
	s.Server = &Server{
		Options: o, ctx: t.Context(), stages: stages(), handlers: operations(), admission: limits.NewAdmission(),
		gathered: fair.NewPool(gatheredShare), stats: natsbus.NewStats(routing.Endpoints()),
	}
	return s
}

// setState gives the node a copy of p, at the newest cluster version.
func (s *testServer) setState(p *mvcc.Published) {
	state := *p
	state.Index, state.Roster = max(p.Index, 1), &command.Roster{Version: roster.Version}
	s.raft.state = &state
}

// alice is the principal of the only user that setUser creates.
const alice = "2"

// setUser enables authentication. The user has the id of alice, and may read and write the given keys below "/".
func (s *testServer) setUser(limits *kvpb.Limits, keys ...string) {
	role := &command.AuthRole{Name: "app"}
	for _, key := range keys {
		role.Permissions = append(role.Permissions, &kvpb.Permission{Access: kvpb.Permission_READWRITE, Key: []byte("/" + key)})
	}
	users := auth.NewState()
	users.Settings = &command.AuthSettings{Enabled: true, Revision: s.raft.state.Auth.Settings.Revision + 1, TokenKey: []byte("key")}
	users.Roles[role.Name] = role
	users.Users["alice"] = &command.AuthUser{Id: 2, Name: "alice", Roles: []string{role.Name}, Limits: limits}
	state := *s.raft.state
	state.Auth, state.Judge = users, auth.NewView(users)
	s.raft.state = &state
}

// token returns a token of alice. setUser must have been called.
func (s *testServer) token() string {
	users := s.raft.state.Judge
	return users.Token(users.User(alice), time.Now().Add(time.Hour).Unix())
}

// replies has the replies to one request, of which there must be one in the end.
type replies []*nats.Msg

// kinds returns the error kind of each reply, which is empty for a success.
func (r *replies) kinds() []api.Kind {
	var kinds []api.Kind
	for _, m := range *r {
		var kind api.Kind
		if err := api.ParseError(m.Header, m.Data); err != nil {
			kind = err.Kind
		}
		kinds = append(kinds, kind)
	}
	return kinds
}

// send serves a message as if it had arrived on the bus, on the connection of a principal.
func (s *testServer) send(principal string, m *nats.Msg) *replies {
	return s.sendTo(wire.Find(m.Subject), principal, m)
}

// sendTo is like send, for an operation that has a subscription of its own.
func (s *testServer) sendTo(op *wire.Operation, principal string, m *nats.Msg) *replies {
	got := new(replies)
	r := s.fromBus(op, &nats.Msg{Subject: natsbus.As(principal) + m.Subject, Reply: "_INBOX.a.1", Header: m.Header, Data: m.Data})
	r.to = toService(func(reply *nats.Msg) { *got = append(*got, reply) })
	r.advance()
	return got
}

// message returns a request with a body of some size, and with headers given as pairs of name and value.
func message(subject string, bodyBytes int, headers ...string) *nats.Msg {
	m := &nats.Msg{Subject: subject, Header: nats.Header{}, Data: make([]byte, bodyBytes)}
	for pair := range slices.Chunk(headers, 2) {
		m.Header.Set(pair[0], pair[1])
	}
	return m
}

func put(key string, headers ...string) *nats.Msg { return message(api.SubjectPut+key, 1, headers...) }
func get(key string, headers ...string) *nats.Msg { return message(api.SubjectGet+key, 0, headers...) }

func largePut(key string, headers ...string) *nats.Msg {
	return message(api.SubjectPut+key, 1<<20, headers...)
}

func batchOf(parts ...*nats.Msg) *nats.Msg {
	var b kvpb.Batch
	for _, m := range parts {
		b.Parts = append(b.Parts, kvpb.NewBatchPart(m.Subject, m.Header, m.Data))
	}
	m := message(api.SubjectBatchLeader, 0, api.HeaderContentType, api.ContentProtobuf)
	m.Data = must.OrPanic(proto.Marshal(&b))
	return m
}
