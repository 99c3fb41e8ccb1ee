package server

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/node/internal/limits"
	"github.com/kvorum/kvorum/services/node/internal/raftnode"
	"github.com/kvorum/kvorum/services/node/wire"
)

const success api.Kind = ""

// useShare takes a sender's whole share of the memory for writes, until the returned function is called.
func (s *testServer) useShare(sender fair.Sender) (release func()) {
	var tickets []*limits.Ticket
	for _, size := range []int{1 << 20, 0} {
		write := limits.Request{Op: wire.Find(api.SubjectPut + "a"), Body: make([]byte, size)}
		for {
			ticket := s.admission.Ticket()
			ticket.SetSender(sender)
			if ticket.Admit(write, func() bool { return false }) != nil {
				break
			}
			tickets = append(tickets, &ticket)
		}
	}
	return func() {
		for _, ticket := range tickets {
			ticket.Release()
		}
	}
}

// useRate creates the user with a limit of one request per second, and uses that up.
func (s *testServer) useRate(keys ...string) {
	s.setUser(&kvpb.Limits{Rate: 1}, keys...)
	for err := error(nil); err == nil; {
		_, err = s.Usage.Admit(alice, &kvpb.PutRequest{}, 0, time.Now().Add(time.Hour), 0)
	}
}

func (s *testServer) fillDisk() { s.raft.state.Roster.Alarms = []uint64{1} }

// checkFinished checks that all requests have been answered, and hold no memory.
func (s *testServer) checkFinished(t *testing.T) {
	t.Helper()
	must.Equal(t, s.answered.Load(), s.taken.Load())
	must.Equal(t, s.admission.WriteBytes(), 0)
}

// Where it can, a case also gives the next stage a reason to refuse, so that the reply shows their order.
func TestStages(t *testing.T) {
	st := openEmptyStore(t)
	aliceMay := func(keys ...string) func(*testServer) {
		return func(s *testServer) { s.setUser(nil, keys...) }
	}
	tokens := newTestServer(t, st)
	tokens.setUser(nil)
	withToken := put("a", api.HeaderToken, tokens.token())
	withoutAlice := func(s *testServer) {
		s.setUser(nil)
		delete(s.raft.state.Auth.Users, "alice")
		s.raft.state.Judge = auth.NewView(s.raft.state.Auth)
	}
	fair.Connection("c") // a connection has a share of its own from its second request on
	withID := put("a", api.HeaderMsgID, "1")
	malformed := put("a", api.HeaderIfRevision, "x")

	for _, c := range []struct {
		name     string
		before   func(*testServer) // sets up the state at the request's arrival
		shareOf  fair.Sender       // the sender whose share is used up, if any
		from     string
		msg      *nats.Msg
		caughtUp func(*testServer) // changes the state while the request waits
		calls    []string          // of the Raft node
		want     api.Kind
	}{
		{name: "a put passes", msg: put("a"), calls: []string{"propose"}, want: success},
		{name: "a get passes", msg: get("a"), calls: []string{"read"}, want: api.KindNotFound},
		{name: "a user's put passes", before: aliceMay("a"), from: alice, msg: put("a"), calls: []string{"propose"}, want: success},
		{name: "a token passes", before: aliceMay("a"), from: auth.Gateway, msg: withToken, calls: []string{"propose"}, want: success},

		{
			name: "authenticate refuses after one repeat, before parse", before: aliceMay("a"),
			from: auth.Gateway, msg: put("a", api.HeaderToken, "bad", api.HeaderIfRevision, "x"),
			calls: []string{"read"}, want: api.KindUnauthenticated,
		},
		{
			name: "authenticate accepts the token of a new user", before: withoutAlice, caughtUp: aliceMay("a"),
			from: auth.Gateway, msg: withToken, calls: []string{"read", "propose"}, want: success,
		},
		{
			name: "a request catches up only once", before: withoutAlice, caughtUp: aliceMay("b"),
			from: auth.Gateway, msg: withToken, calls: []string{"read"}, want: api.KindPermissionDenied,
		},
		{
			name: "a bad token is admitted before it waits", before: aliceMay("a"), shareOf: fair.Connection("c"),
			from: auth.Gateway, msg: put("a", api.HeaderToken, "bad", api.HeaderSender, "c"), want: api.KindOverloaded,
		},
		{
			name: "admit charges the user of a token", before: aliceMay("a"), shareOf: fair.Named(alice),
			from: auth.Gateway, msg: withToken, want: api.KindOverloaded,
		},
		{
			name: "admit refuses before parse", before: aliceMay("a"), shareOf: fair.Named(alice),
			from: alice, msg: malformed, want: api.KindOverloaded,
		},
		{
			name: "parse refuses before the rate limit", before: func(s *testServer) { s.useRate("a") },
			from: alice, msg: malformed, want: api.KindBadRequest,
		},
		{name: "parse refuses a token on an anonymous connection", before: aliceMay("a"), msg: withToken, want: api.KindUnavailable},
		{
			name: "an expired floor is refused before the rate limit", before: func(s *testServer) { s.useRate("a") },
			from: alice, msg: put("a", api.HeaderMsgID, "1", api.HeaderRequestFloor, "other.1"), want: mvcc.ErrFloorExpired.Kind,
		},
		{
			name: "the rate limit refuses before authorize", before: func(s *testServer) { s.useRate() },
			from: alice, msg: put("a"), want: api.KindOverloaded,
		},
		{
			name: "authorize refuses after one repeat, before reserve", before: func(s *testServer) { s.setUser(nil); s.fillDisk() },
			from: alice, msg: put("a"), calls: []string{"read"}, want: api.KindPermissionDenied,
		},
		{
			name: "authorize accepts a new permission", before: aliceMay(), caughtUp: aliceMay("a"),
			from: alice, msg: put("a"), calls: []string{"read", "propose"}, want: success,
		},
		{
			name: "a repeat is not charged to the rate limit again", before: aliceMay(), caughtUp: func(s *testServer) { s.useRate("a") },
			from: alice, msg: put("a"), calls: []string{"read", "propose"}, want: success,
		},
		{
			name: "a failed catch-up is the reply", before: aliceMay(),
			caughtUp: func(s *testServer) { s.raft.readErr = member.ErrNoLeader("request") },
			from:     alice, msg: put("a"), calls: []string{"read"}, want: api.KindNoLeader,
		},
		{
			name: "a serializable read is refused at once", before: aliceMay(),
			from: alice, msg: get("a", api.HeaderConsistency, api.ConsistencySerializable), want: api.KindPermissionDenied,
		},
		{
			name: "a serializable read of a later revision is repeated", before: aliceMay(),
			from: alice, msg: get("a", api.HeaderConsistency, api.ConsistencySerializable, api.HeaderMinRevision, "9"),
			calls: []string{"read"}, want: api.KindPermissionDenied,
		},
		{
			name: "a read is authorized again by the state that answers it", before: aliceMay("a"), caughtUp: aliceMay(),
			from: alice, msg: get("a"), calls: []string{"read"}, want: api.KindPermissionDenied,
		},
		{
			name: "reserve refuses a message id before disk space", before: func(s *testServer) { s.setState(st.fewIDs); s.fillDisk() },
			msg: withID, want: api.KindOverloaded,
		},
		{name: "reserve refuses for lack of space", before: (*testServer).fillDisk, msg: put("a"), want: api.KindNoSpace},
		{
			name: "a permitted user learns of the lack of space", before: func(s *testServer) { s.setUser(nil, "a"); s.fillDisk() },
			from: alice, msg: withID, calls: []string{"await"}, want: api.KindNoSpace,
		},
		{
			name: "another user does not learn of the lack of space", before: func(s *testServer) { s.setUser(nil); s.fillDisk() },
			from: alice, msg: withID, calls: []string{"await", "read", "await"}, want: api.KindPermissionDenied,
		},

		{
			name: "a denied write with an id is looked up after the catch-up", before: aliceMay(),
			from: alice, msg: withID, calls: []string{"read", "recall"}, want: api.KindPermissionDenied,
		},
		{
			name: "a denied retry gets the original reply", before: aliceMay(), caughtUp: func(s *testServer) { s.raft.recalled = &putResult },
			from: alice, msg: withID, calls: []string{"read", "recall"}, want: success,
		},
		{
			name: "a write with an id uses a new permission", before: aliceMay(), caughtUp: aliceMay("a"),
			from: alice, msg: withID, calls: []string{"read", "propose"}, want: success,
		},
		{name: "a large write with a new id is proposed", msg: largePut("a", api.HeaderMsgID, "1"), calls: []string{"recall", "propose"}, want: success},
		{
			name: "a large retry is answered by a current state", before: func(s *testServer) { s.raft.recalled = &putResult },
			msg: largePut("a", api.HeaderMsgID, "1"), calls: []string{"recall", "read", "recall"}, want: success,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newTestServer(t, st)
			if c.before != nil {
				c.before(s)
			}
			releaseShare := func() {}
			if c.shareOf.Name != "" {
				releaseShare = s.useShare(c.shareOf)
			}
			got := s.send(c.from, c.msg)
			releaseShare()
			if c.caughtUp != nil {
				c.caughtUp(s)
			}
			s.raft.runPending()
			s.raft.commit()
			must.DeepEqual(t, s.raft.calls, c.calls)
			must.DeepEqual(t, got.kinds(), []api.Kind{c.want})
			s.checkFinished(t)
		})
	}
}

func TestLaterWritesWaitBehindARepeatedWrite(t *testing.T) {
	st := openEmptyStore(t)
	for name, c := range map[string]struct {
		first *nats.Msg
		keys  []string // that the user may write once the node has caught up
		want  []string
	}{
		"it is permitted":          {put("a"), []string{"a", "b"}, []string{"a", "b"}},
		"it is refused":            {put("a"), []string{"b"}, []string{"b"}},
		"it has a message id":      {put("a", api.HeaderMsgID, "1"), []string{"a", "b"}, []string{"a", "b"}},
		"its message id is sought": {largePut("c", api.HeaderMsgID, "1"), []string{"b", "c"}, []string{"c", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestServer(t, st)
			s.setUser(nil, "b", "c")
			s.send(alice, c.first)
			s.send(alice, put("b"))
			must.Equal(t, len(s.raft.proposals), 0)

			s.setUser(nil, c.keys...)
			s.raft.runPending()
			must.DeepEqual(t, s.raft.proposedKeys(), c.want)
			s.raft.commit()
			s.checkFinished(t)
		})
	}
}

// fillQueue sends large writes until one has to wait, and returns how many did not.
func (s *testServer) fillQueue() (proposed int, waiting *replies) {
	for {
		got := s.send(auth.Anonymous, largePut("large", api.HeaderTimeout, "5s"))
		if len(s.raft.proposals) == proposed {
			return proposed, got
		}
		proposed++
	}
}

func TestQueuedWrites(t *testing.T) {
	st := openEmptyStore(t)
	for name, c := range map[string]struct {
		meanwhile func(*fakeRaft)
		proposed  []string
		want      api.Kind
	}{
		"keep their order":          {func(*fakeRaft) {}, []string{"large", "small"}, success},
		"fail after their deadline": {func(f *fakeRaft) { f.now += int64(time.Hour) }, nil, api.KindOverloaded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestServer(t, st)
				_, large := s.fillQueue()
				small := s.send(auth.Anonymous, put("small"))
				s.raft.commit()
				c.meanwhile(s.raft)

				s.admission.Start(t.Context(), new(sync.WaitGroup))
				synctest.Wait()
				must.DeepEqual(t, s.raft.proposedKeys(), c.proposed)
				s.raft.commit()
				must.DeepEqual(t, large.kinds(), []api.Kind{c.want})
				must.DeepEqual(t, small.kinds(), []api.Kind{c.want})
				s.checkFinished(t)
			})
		})
	}
}

// A second release of a large write's ticket would make room for one large write too many.
func TestTicketIsReleasedOnce(t *testing.T) {
	st := openEmptyStore(t)
	want, _ := newTestServer(t, st).fillQueue()

	s := newTestServer(t, st)
	got := s.send(auth.Anonymous, largePut("a"))
	proposer := s.raft.proposals[0].Tag.(raftnode.Proposer)
	s.raft.commit()
	proposer.Fail(member.ErrNoLeader("request"))
	must.DeepEqual(t, got.kinds(), []api.Kind{success})
	s.checkFinished(t)
	proposed, _ := s.fillQueue()
	must.Equal(t, proposed, want)
}

func TestPartsOfABatchPassTheStages(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.setUser(nil, "a", "b")
	got := s.send(alice, batchOf(put("a"), put("denied"), message(api.SubjectBatchLeader, 0), message("kv.unknown", 0), put("b")))
	must.DeepEqual(t, s.raft.proposedKeys(), []string{"a"})
	s.raft.runPending()
	must.DeepEqual(t, s.raft.proposedKeys(), []string{"a", "b"})
	s.raft.commit()

	var answer kvpb.Batch
	must.OK(t, proto.Unmarshal((*got)[0].Data, &answer))
	var parts replies
	for _, p := range answer.Parts {
		parts = append(parts, &nats.Msg{Header: p.Header(), Data: p.Body})
	}
	must.DeepEqual(t, parts.kinds(), []api.Kind{success, api.KindPermissionDenied, api.KindBadRequest, api.KindUnknownOperation, success})
	s.checkFinished(t)
}

// The batch has passed the queue, and its parts must not wait there behind its sender's later writes.
func TestPartsOfABatchAreNotQueued(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.fillQueue()
	s.raft.proposals = nil
	m := batchOf(put("a", api.HeaderSender, "_INBOX.a"))
	m.Header.Set(api.HeaderSender, "another connection")
	s.send(auth.Anonymous, m)
	must.DeepEqual(t, s.raft.proposedKeys(), []string{"a"})
}

func TestForwardedWriteKeepsItsStamp(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.setUser(nil, "a")
	m := put("a", api.HeaderMsgID, "1", stamp.Header, stamp.Stamp{Floor: 5, AuthRevision: 7}.String())
	m.Subject = natsbus.As(alice) + m.Subject
	s.Stamper.Changed = func() {}
	s.Stamper.Enforced(3) // the leader's own stamp must not count
	s.ServeForwarded(m)
	c := s.raft.proposedCommands()[0]
	must.Equal(t, c.Principal, alice)
	must.Equal(t, c.IdFloor, 5)
	must.Equal(t, c.LoginRevision, 7)
}

func TestTokenIsStampedWithTheUsersThatVerifiedIt(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.setUser(nil)
	verifiedAt := s.raft.state.Auth.Settings.Revision
	s.send(auth.Gateway, put("a", api.HeaderToken, s.token()))
	s.setUser(nil, "a")
	s.raft.runPending()
	must.Equal(t, s.raft.proposedCommands()[0].LoginRevision, verifiedAt)
}

// BenchmarkStages shows the allocations of a request, including those of the fake.
func BenchmarkStages(b *testing.B) {
	st := openEmptyStore(b)
	for name, m := range map[string]*nats.Msg{"put": put("a", api.HeaderMsgID, "1"), "get": get("a"), "denied": put("b"), "batch": batchOf(put("a"), put("a"))} {
		b.Run(name, func(b *testing.B) {
			s := newTestServer(b, st)
			s.setUser(nil, "a")
			b.ReportAllocs()
			for b.Loop() {
				s.send(alice, m)
				s.raft.runPending()
				s.raft.commit()
				s.raft.calls = s.raft.calls[:0]
			}
		})
	}
}
