package routing

import (
	"cmp"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/wire"
)

// followerNode is the relay of the node "a", without its goroutine, and a client. The test plays the leaders.
type followerNode struct {
	*Relay
	t       *testing.T
	bus     *nats.Conn
	frames  *nats.Subscription // to any other node
	replies *nats.Subscription
	cutOff  bool          // no other node responds
	origins []RelayOrigin // of the requests that the node has served itself
	served  []string      // the subjects of the requests that the node has served itself
}

func startFollower(t *testing.T) *followerNode {
	clients := must.In(t).Get(natsbus.StartClient(natsbus.ClientConfig{
		Name: "a", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "a-secret-of-this-test", Logger: slog.New(slog.DiscardHandler),
	}))
	t.Cleanup(clients.Close)
	f := &followerNode{t: t, bus: must.In(t).Get(clients.Delegate())}
	f.Relay = must.In(t).Get(NewRelay(RelayOptions{Name: "a", Lane: wire.LaneOrdered, Clients: clients, Node: f}))
	f.frames, f.replies = must.In(t).Get(f.bus.SubscribeSync("kvas.relay.*.ordered")), must.In(t).Get(f.bus.SubscribeSync("_INBOX.a.1"))
	must.OK(t, f.bus.Flush())
	f.Follow("b", 1)
	return f
}

func (f *followerNode) ServeRelayed(requests []Relayed) {
	for _, q := range requests {
		_, subject := natsbus.CutStamp(q.Subject)
		f.served, f.origins = append(f.served, subject), append(f.origins, q.RelayOrigin)
	}
}

func (*followerNode) Refusal(_ *wire.Operation, _ *RelayRecord, _ time.Duration, err error) *nats.Msg {
	a, _ := wire.ErrorAnswer(err)
	return &nats.Msg{Header: a.Header, Data: a.Body}
}

func (*followerNode) NewID() (id string, floor uint64) { return nuid.Next(), 9 }

func (f *followerNode) Reachable(string) bool { return !f.cutOff }

// flush does what the relay's goroutine would.
func (f *followerNode) flush() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.send()
}

func (f *followerNode) put(key string) { f.Take(request("client", api.SubjectPut+key, 1, nil)) }

// next returns the first request of the next frame, which must be for the given leader.
func (f *followerNode) next(leader string) RelayRecord {
	f.t.Helper()
	m := must.In(f.t).Get(f.frames.NextMsg(waittest.Timeout))
	must.DeepEqual(f.t, m.Subject, natsbus.Relay(leader, "ordered"))
	must.Equal(f.t, stamp.TermOf(m.Header), map[string]uint64{"b": 1, "c": 2}[leader])
	q, _, err := cutRecord(m.Data)
	must.OK(f.t, err)
	return q
}

// answer answers a request as a leader, and returns the client's reply.
func (f *followerNode) answer(q RelayRecord, header nats.Header) *nats.Msg {
	must.OK(f.t, f.bus.Publish(f.answersTo, (&RelayRecord{attempt: q.attempt, Header: header}).appendTo(nil)))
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
		"an expired floor": {expired, api.KindTimeout}, // that header would say that the write has had no effect
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			f.put("a")
			f.flush()
			first := f.next("b")
			f.Follow("c", 2)
			f.flush()
			second := f.next("c")
			if first.AddedID == "" || second.AddedID != first.AddedID || second.Subject != first.Subject || first.AddedIDFloor != 0 || second.AddedIDFloor != 9 {
				t.Fatalf("%+v is repeated as %+v", first, second)
			}
			h := f.answer(second, c.answer).Header
			if h.Get(api.HeaderError) != string(c.want) || h[api.HeaderDuplicate] != nil || h[api.HeaderFloorExpired] != nil {
				t.Errorf("the client gets %v", h)
			}
			must.DeepEqual(t, f.small.Used(), 0)
		})
	}
}

// The next leader refuses a repeat. Only the former leader's answer can tell whether the write has taken effect.
func TestFirstAttemptDecidesAfterARefusal(t *testing.T) {
	denied := (&api.Error{Kind: api.KindPermissionDenied}).Header()
	for want, answer := range map[api.Kind]nats.Header{
		"": {api.HeaderRevision: {"1"}}, api.KindPermissionDenied: denied, api.KindTimeout: (&api.Error{Kind: api.KindTimeout}).Header(),
	} {
		f := startFollower(t)
		f.put("a")
		f.flush()
		first := f.next("b")
		f.Follow("c", 2)
		f.flush()
		must.OK(t, f.bus.Publish(f.answersTo, (&RelayRecord{attempt: f.next("c").attempt, Header: denied}).appendTo(nil)))
		must.Equal(t, f.answer(first, answer).Header.Get(api.HeaderError), string(want))
		must.DeepEqual(t, f.small.Used(), 0)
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
			f.flush()
			first := f.next("b")
			f.Follow("c", 2)
			f.flush()
			omitted := nats.Header{api.HeaderRevision: {"2"}, api.HeaderDuplicate: {"true"}, api.HeaderOmitted: {"true"}}
			must.OK(t, f.bus.Publish(f.answersTo, (&RelayRecord{attempt: f.next("c").attempt, Header: omitted}).appendTo(nil)))
			if h := f.answer(first, c.first).Header; h.Get(api.HeaderRevision) != c.revision || h[api.HeaderDuplicate] != nil {
				t.Errorf("the client gets %v", h)
			}
			must.DeepEqual(t, f.small.Used(), 0)
		})
	}
}

func TestNewLeaderServesKeptWritesFirst(t *testing.T) {
	f := startFollower(t)
	f.put("sent")
	f.flush()
	f.put("unsent")
	f.Follow("a", 2)
	f.put("later")
	must.DeepEqual(t, f.served, []string{api.SubjectPut + "sent", api.SubjectPut + "unsent", api.SubjectPut + "later"})
}

// partsOf returns the subject of each part of a batch, or else its error, or else its body.
func partsOf(t *testing.T, data []byte) (texts []string) {
	var b kvpb.Batch
	must.OK(t, proto.Unmarshal(data, &b))
	for _, p := range b.Parts {
		texts = append(texts, cmp.Or(p.Subject, nats.Header(p.Header()).Get(api.HeaderError), string(p.Body)))
	}
	return texts
}

func TestRefusedPartsOfABatchGoToTheNextLeader(t *testing.T) {
	done := func(body string) *kvpb.BatchPart { return &kvpb.BatchPart{Body: []byte(body)} }
	refused, overloaded := kvpb.NewBatchPart("", errNoLeader.Header(), errNoLeader.Body()), api.Errorf(api.KindOverloaded, "x")
	for name, c := range map[string]struct {
		second RelayRecord
		want   []string
	}{
		"they succeed":     {RelayRecord{Data: encodeParts([]*kvpb.BatchPart{done("3"), done("4")})}, []string{"no_leader", "2", "3", "4"}},
		"they are refused": {RelayRecord{Header: overloaded.Header(), Data: overloaded.Body()}, []string{"no_leader", "2", "overloaded", "overloaded"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			q := request("client", api.SubjectBatchLeader, 0, nats.Header{api.HeaderContentType: {api.ContentProtobuf}})
			q.Msg.Data = encodeParts([]*kvpb.BatchPart{{Subject: "one"}, {Subject: "two"}, {Subject: "three"}, {Subject: "four"}})
			f.Take(q)
			f.takeAnswer(&RelayRecord{attempt: f.next("b").attempt, Data: encodeParts([]*kvpb.BatchPart{refused, done("2"), refused, refused})})
			f.Follow("c", 2)
			f.flush()
			again := f.next("c")
			must.DeepEqual(t, partsOf(t, again.Data), []string{"three", "four"})
			c.second.attempt = again.attempt
			f.takeAnswer(&c.second)
			must.DeepEqual(t, partsOf(t, must.In(t).Get(f.replies.NextMsg(waittest.Timeout)).Data), c.want)
		})
	}
}

// A new leader gets all of a user's waiters at once, which may be more than the user's rate allows.
func TestOverloadEndsOnlyAWaiterWithoutAPlace(t *testing.T) {
	f := startFollower(t)
	waiter, overloaded := request("client", api.SubjectLock+"a", 1, nil), &api.Error{Kind: api.KindOverloaded, RetryAfter: time.Second}
	waiter.Source, waiter.Waits = nil, true
	f.Take(waiter)
	f.flush()
	must.Equal(t, f.answer(f.next("b"), overloaded.Header()).Header.Get(api.HeaderError), string(api.KindOverloaded))

	f.Take(waiter)
	f.flush()
	first := f.next("b")
	f.Follow("c", 2)
	f.flush()
	f.takeAnswer(&RelayRecord{attempt: f.next("c").attempt, Header: overloaded.Header(), Data: overloaded.Body()})
	must.Equal(t, f.Backlogged(), true)
	waittest.Until(t, "another attempt", func() bool { f.flush(); return !f.Backlogged() })
	third := f.next("c")
	must.Equal(t, third.AddedID, first.AddedID)
	must.Equal(t, f.answer(third, nil).Header.Get(api.HeaderError), "")
}

func TestWritesAskAFormerLeaderNotToForwardThem(t *testing.T) {
	f := startFollower(t)
	for _, header := range []nats.Header{nil, {api.HeaderAdd: {"1"}}} {
		f.Take(request("client", api.SubjectPut+"a", 1, header))
		f.flush()
		sent := f.next("b").Header
		must.Equal(t, sent.Get(api.HeaderOrdered), "true")
		must.Equal(t, sent.Get(api.HeaderAdd), header.Get(api.HeaderAdd))
	}
}

// This node leads, and answers a waiter that has no id of its own and whose relay is in another node.
func TestWaiterIsToldDirectly(t *testing.T) {
	held, moved := &api.Error{}, lock.ErrMoved()
	for name, c := range map[string]struct {
		subscription string
		cutOff       bool
		answer       *api.Error
		want         []api.Kind
	}{
		"its relay is listening":                  {natsbus.Relay("b", "x"), false, held, nil},
		"its relay's node does not respond":       {natsbus.Relay("b", "x"), true, held, []api.Kind{""}},
		"its relay is gone, beside a wildcard":    {">", false, held, []api.Kind{""}},
		"its relay may return, and repeat it":     {natsbus.Relay("b", "x"), true, moved, nil},
		"nobody can repeat the interrupted claim": {"other", false, moved, []api.Kind{api.KindTimeout}},
	} {
		t.Run(name, func(t *testing.T) {
			f := startFollower(t)
			f.cutOff = c.cutOff
			must.In(t).Get(f.bus.SubscribeSync(c.subscription))
			must.OK(t, f.bus.Flush())
			f.Serve(&nats.Msg{Header: nats.Header{headerAnswers: {natsbus.Relay("b", "x")}}, Data: (&RelayRecord{AddedID: "id", Reply: "_INBOX.a.1"}).appendTo(nil)})
			answer := &nats.Msg{}
			if c.answer != held {
				answer.Header, answer.Data = c.answer.Header(), c.answer.Body()
			}
			f.origins[0].Answer(wire.Find(api.SubjectLock+"a"), answer, false)
			must.OK(t, errors.Join(f.Relay.replies.Flush(), f.bus.Flush()))
			var got []api.Kind
			for m, err := f.replies.NextMsg(0); err == nil; m, err = f.replies.NextMsg(0) {
				got = append(got, api.Kind(m.Header.Get(api.HeaderError)))
			}
			must.DeepEqual(t, got, c.want)
		})
	}
}
