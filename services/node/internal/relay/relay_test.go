package relay

import (
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// follower is the relay of the node "a", without its goroutine, and a client. The test plays the leaders.
type follower struct {
	*Relay
	t       *testing.T
	bus     *nats.Conn
	frames  *nats.Subscription // to any other node
	replies *nats.Subscription
	served  []string // the subjects of the requests that the node has served itself
}

func startFollower(t *testing.T) *follower {
	clients := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{
		Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "a-secret-of-this-test", Logger: slog.New(slog.DiscardHandler),
	}))
	t.Cleanup(clients.Close)
	f := &follower{t: t, bus: must.In(t).Get(clients.Delegate())}
	f.Relay = must.In(t).Get(New(Options{Name: "a", Lane: wire.LaneOrdered, Clients: clients, Node: f}))
	f.frames, f.replies = must.In(t).Get(f.bus.SubscribeSync("kvas.relay.*.ordered")), must.In(t).Get(f.bus.SubscribeSync("_INBOX.a.1"))
	must.OK(t, f.bus.Flush())
	f.Follow("b", 1)
	return f
}

func (f *follower) ServeRelayed(requests []Relayed) {
	for _, q := range requests {
		_, subject := natsbus.CutStamp(q.Subject)
		f.served = append(f.served, subject)
	}
}

func (*follower) Refusal(_ *wire.Operation, _ *Record, _ time.Duration, err error) *nats.Msg {
	a, _ := wire.ErrorAnswer(err)
	return &nats.Msg{Header: a.Header, Data: a.Body}
}

func (*follower) Reachable(string) bool { return true }

func (f *follower) put(key string) (taken bool) {
	q := request("client", api.SubjectPut+key, 1, nil)
	return f.Take(q.Op, q.Msg, func() Request { return q })
}

// next returns the first request of the next frame, which must be for the given leader.
func (f *follower) next(leader string) Record {
	f.t.Helper()
	m := must.In(f.t).Get(f.frames.NextMsg(waittest.Timeout))
	must.DeepEqual(f.t, m.Subject, natsbus.Relay(leader, "ordered"))
	q, _, err := cutRecord(m.Data)
	must.OK(f.t, err)
	return q
}

// answer answers a request as a leader, and returns the client's reply.
func (f *follower) answer(q Record, header nats.Header) *nats.Msg {
	must.OK(f.t, f.bus.Publish(f.answersTo, (&Record{attempt: q.attempt, Header: header}).appendTo(nil)))
	return must.In(f.t).Get(f.replies.NextMsg(waittest.Timeout))
}

func TestAnswerToARepeat(t *testing.T) {
	expired := (&api.Error{Kind: api.KindTimeout}).Header()
	expired[api.HeaderFloorExpired] = []string{"1"}
	for name, c := range map[string]struct {
		answer nats.Header
		want   api.Kind
	}{
		"a duplicate":      {nats.Header{api.HeaderDuplicate: {"true"}}, ""},
		"a stored error":   {(&api.Error{Kind: api.KindCompareFailed}).Header(), api.KindCompareFailed},
		"a refusal":        {(&api.Error{Kind: api.KindOverloaded}).Header(), api.KindTimeout},
		"an expired floor": {expired, api.KindTimeout}, // that header would say that the write has had no effect
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			f.put("a")
			f.send()
			first := f.next("b")
			f.Follow("c", 2)
			f.send()
			second := f.next("c")
			if first.AddedID == "" || second.AddedID != first.AddedID || second.Subject != first.Subject {
				t.Fatalf("%+v is repeated as %+v", first, second)
			}
			h := f.answer(second, c.answer).Header
			if h.Get(api.HeaderError) != string(c.want) || h[api.HeaderDuplicate] != nil || h[api.HeaderFloorExpired] != nil {
				t.Errorf("the client gets %v", h)
			}
			must.DeepEqual(t, f.unanswered.Used()+f.kept.Used(), 0)
		})
	}
}

// The next leader has not stored a large reply, and answers before the former leader's answer has arrived.
func TestResultsOfTheFirstAttemptAreAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		first    nats.Header
		revision string
	}{
		"they arrive":      {nats.Header{api.HeaderRevision: {"1"}}, "1"},
		"they cannot come": {(&api.Error{Kind: api.KindTimeout}).Header(), "2"},
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			f.put("a")
			f.send()
			first := f.next("b")
			f.Follow("c", 2)
			f.send()
			omitted := nats.Header{api.HeaderRevision: {"2"}, api.HeaderDuplicate: {"true"}, api.HeaderOmitted: {"true"}}
			must.OK(t, f.bus.Publish(f.answersTo, (&Record{attempt: f.next("c").attempt, Header: omitted}).appendTo(nil)))
			if h := f.answer(first, c.first).Header; h.Get(api.HeaderRevision) != c.revision || h[api.HeaderDuplicate] != nil {
				t.Errorf("the client gets %v", h)
			}
			must.DeepEqual(t, f.unanswered.Used()+f.kept.Used(), 0)
		})
	}
}

func TestNewLeaderServesKeptWritesFirst(t *testing.T) {
	f := startFollower(t)
	f.put("sent")
	f.send()
	f.put("unsent")
	f.Follow("a", 2)
	if f.put("later") {
		t.Error("the leader relays a write")
	}
	must.DeepEqual(t, f.served, []string{api.SubjectPut + "sent", api.SubjectPut + "unsent"})
}

func TestStoppedFollowerRefusesWritesThatCouldBeOvertaken(t *testing.T) {
	f := startFollower(t)
	f.put("before")
	must.OK(t, f.Stop())
	f.put("after")
	must.DeepEqual(t, must.In(t).Get(f.replies.NextMsg(waittest.Timeout)).Header.Get(api.HeaderError), string(api.KindNoLeader))
	must.DeepEqual(t, f.answer(f.next("b"), nats.Header{api.HeaderRevision: {"2"}}).Header.Get(api.HeaderRevision), "2")
}
