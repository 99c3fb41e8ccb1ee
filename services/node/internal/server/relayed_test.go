package server

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// sendRelayed serves a message of the connection that send uses, to which a relay has added an id.
func (s *testServer) sendRelayed(m *nats.Msg, waited time.Duration) *replies {
	got := new(replies)
	r := s.fromRelay(wire.Find(m.Subject), &routing.RelayRecord{Waited: waited, AddedID: "added", Subject: m.Subject, Reply: "_INBOX.a.2", Header: m.Header, Data: m.Data})
	r.to = toService(func(reply *nats.Msg) { *got = append(*got, reply) })
	r.advance()
	return got
}

func TestRelayedRequestHasOnlyTheRestOfItsTime(t *testing.T) {
	st := openEmptyStore(t)
	lock := func() *nats.Msg {
		return &nats.Msg{Subject: api.SubjectLock + "a", Header: nats.Header{}, Data: []byte(`{"ttl":"5s","wait":"30s"}`)}
	}
	for _, request := range []func() *nats.Msg{lock, func() *nats.Msg { return put("a") }} {
		s := newTestServer(t, st)
		s.sendRelayed(request(), 0)
		s.sendRelayed(request(), 3*time.Second)
		must.DeepEqual(t, time.Duration(s.raft.proposals[0].Deadline-s.raft.proposals[1].Deadline), 3*time.Second)
	}

	// Its client has given up long ago, and would not know that it holds the lock.
	s := newTestServer(t, st)
	must.DeepEqual(t, s.sendRelayed(lock(), time.Minute).kinds(), []api.Kind{api.KindTimeout})
	must.DeepEqual(t, len(s.raft.proposals), 0)
}

// A write with its client's own id would be refused after this time in the queue.
func TestAddedIDDoesNotShortenTheWaitBehindLargeWrites(t *testing.T) {
	st := openEmptyStore(t)
	synctest.Test(t, func(t *testing.T) {
		const waited = 10 * time.Second
		s := newTestServer(t, st)
		s.fillQueue()
		s.sendRelayed(put("small"), 0)
		s.raft.commit()
		time.Sleep(waited)
		s.raft.now += int64(waited)

		s.admission.Start(t.Context(), new(sync.WaitGroup))
		synctest.Wait()
		must.DeepEqual(t, s.raft.proposedKeys(), []string{"small"}) // the large one has set a timeout
		must.DeepEqual(t, s.raft.proposedCommands()[0].MsgId, "added")
	})
}

// A write that was sent for a former leader must not be proposed by a later one, which could put it after its connection's later writes.
func TestWriteIsBoundToTheTermOfItsMessage(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	s.raft.term.Store(7)
	s.ServeRelayed([]routing.Relayed{{Subject: api.SubjectPut + "relayed", Header: nats.Header{}, Term: 5}})
	m := batchOf(put("part"))
	m.Header.Set(stamp.HeaderTerm, "6")
	s.sendTo(wire.Find(m.Subject), "", m)
	s.send("", put("unnamed"))
	var terms []uint64
	for _, p := range s.raft.proposals {
		terms = append(terms, p.Term)
	}
	must.DeepEqual(t, terms, []uint64{5, 6, 7})
}

// Without a leader, a node answers a transaction of serializable reads itself. An empty state would report every key as missing.
func TestSerializableTransactionNeedsAState(t *testing.T) {
	s := newTestServer(t, openEmptyStore(t))
	expect := func(want api.Kind) {
		t.Helper()
		body := must.In(t).Get(proto.Marshal(&kvpb.TxnRequest{Success: []*kvpb.RequestOp{
			{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{Key: []byte("/a"), Serializable: true}}},
		}}))
		got := s.send("", &nats.Msg{Subject: api.SubjectTxn, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: body})
		s.raft.runPending()
		must.DeepEqual(t, got.kinds(), []api.Kind{want})
	}
	expect("")
	s.replaying.Store(true)
	expect(api.KindUnavailable)
	s.replaying.Store(false)
	s.raft.state.Index = 0
	expect(api.KindUnavailable)
}
