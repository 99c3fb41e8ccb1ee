package backend

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// faultyStore applies writes in the order of their arrival, and refuses them or loses replies at random.
type faultyStore struct {
	*rand.Rand
	revision int64
	applied  map[string]int64 // by message id
}

func (s *faultyStore) answer(m *nats.Msg) *nats.Msg {
	if s.IntN(10) == 0 {
		return refusal(api.KindNoLeader)
	}
	id := m.Header.Get(api.HeaderMsgID)
	if id == "" || s.applied[id] == 0 {
		s.revision++
		s.applied[id] = s.revision
	}
	return &nats.Msg{Data: must.OrPanic(proto.Marshal(&kvpb.BucketWriteResponse{Revision: s.applied[id]}))}
}

func (s *faultyStore) answerAll(m *message) *nats.Msg {
	var batch kvpb.Batch
	for _, c := range m.calls {
		reply := s.answer(&nats.Msg{Header: c.header()})
		batch.Parts = append(batch.Parts, kvpb.NewBatchPart("", reply.Header, reply.Data))
	}
	return &nats.Msg{Data: must.OrPanic(proto.Marshal(&batch))}
}

// The test takes the place of Run. The leadership moves at random, messages overtake each other,
// and replies are late or lost.
func TestAcknowledgedWritesKeepTheirOrder(t *testing.T) {
	store := &faultyStore{Rand: rand.New(rand.NewPCG(1, 1)), applied: map[string]int64{}}
	leads := false
	var localReplies []func()
	b, _ := start(t, func(_ string, m *nats.Msg, done func(*nats.Msg)) bool {
		if leads {
			reply := store.answer(m)
			localReplies = append(localReplies, func() { done(reply) })
		}
		return leads
	})
	f := b.forwarder
	term, pipelined := uint64(1), false
	f.term, f.patience, f.silence = func() uint64 { return term }, time.Hour, time.Hour
	const connections, writes = 3, 1000
	var revisions [connections][]int64
	sent, ended := 0, 0
	for ended < writes {
		switch store.IntN(8) {
		case 0:
			if store.IntN(4) == 0 {
				leads, term = store.IntN(3) == 0, term+1
			}
		case 1:
			f.repeat(time.Time{})
			f.resume(time.Time{})
		case 2:
			for _, m := range f.dispatch() {
				f.send(m)
				pipelined = pipelined || !m.oldest()
			}
		case 3:
			for _, reply := range localReplies {
				reply()
			}
			localReplies = nil
		case 4, 5:
			id := f.lastID - uint64(store.IntN(4)*store.IntN(4))
			for id > f.lastID || len(f.sent) > 0 && f.sent[id] == nil {
				id = store.Uint64N(f.lastID + 1)
			}
			if m := f.sent[id]; m != nil {
				reply := store.answerAll(m)
				if store.IntN(4) == 0 {
					m.repeats++ // the reply is lost
					continue
				}
				reply.Subject = f.inbox + strconv.FormatUint(id, 10)
				f.receive(reply)
			}
		default:
			if sent == writes {
				continue
			}
			sent++
			conn := store.IntN(connections)
			n := len(revisions[conn])
			revisions[conn] = append(revisions[conn], 0)
			r := Request{Principal: "7", Sender: fair.Named("7"), Reply: fmt.Sprintf("_INBOX.%d.1", conn), Subject: api.SubjectBucketWrite, Write: true}
			b.Go(r, &kvpb.BucketWriteRequest{}, func(reply *nats.Msg, err error) {
				var written kvpb.BucketWriteResponse
				if Decode(reply, err, &written) == nil {
					revisions[conn][n] = written.Revision
				}
				ended++
			})
		}
	}
	for conn, all := range revisions {
		acknowledged := slices.DeleteFunc(slices.Clone(all), func(revision int64) bool { return revision == 0 })
		if !slices.IsSorted(acknowledged) || len(acknowledged) < len(all)/2 {
			t.Errorf("connection %d got the revisions %v", conn, all)
		}
	}
	if !pipelined {
		t.Error("no connection had several messages in flight")
	}
	f.dispatch()
	if f.bytes.Used() != 0 || len(f.streams) != 0 || len(f.outboxes) != 0 {
		t.Errorf("%d bytes, %d streams and %d outboxes are left", f.bytes.Used(), len(f.streams), len(f.outboxes))
	}
}

// The leader delays the refusals of a user who is past a quota.
func TestSlowRepliesDelayNoOtherPrincipal(t *testing.T) {
	b, _ := start(t, elsewhere)
	for i := range 2 * inFlightMax {
		writeAs(b, fmt.Sprint("writer", i), "/b/1")
	}
	b.forwarder.dispatch()
	b.Go(Request{Principal: "8", Subject: api.SubjectBucketWrite, Write: true}, &kvpb.BucketWriteRequest{}, func(*nats.Msg, error) {})
	if next := b.forwarder.dispatch(); len(next) != 1 || next[0].calls[0].Principal != "8" {
		t.Errorf("%d messages follow, want that of the other principal", len(next))
	}
}

func TestLongQueueOutlastsAnElection(t *testing.T) {
	b, _ := start(t, elsewhere)
	f := b.forwarder
	done := write(b, "/b/1")
	now := time.Now().Add(2 * f.patience) // the write has waited behind others
	f.answered = now
	f.resume(now)

	f.term = func() uint64 { return 0 }
	f.resume(now.Add(f.patience / 2))
	if len(done) > 0 {
		t.Fatalf("during the election: %v", <-done)
	}
	now = now.Add(2 * f.patience)
	f.answered = now // reads can be answered without a leader
	f.resume(now)
	if len(done) == 0 {
		t.Fatal("the write still waits, although no leader was elected")
	}
}

// pipeline is a follower that has sent three writes of one connection, each in a message of its own.
type pipeline struct {
	*forwarder
	sent []*message
	done []<-chan error
}

func startPipeline(t *testing.T) *pipeline {
	b, _ := start(t, elsewhere)
	p := &pipeline{forwarder: b.forwarder}
	p.term, p.serving = func() uint64 { return 1 }, 1
	for range 3 {
		p.done = append(p.done, write(b, "/b/1"))
		postpone(b)
		if p.sendNext() != 1 {
			t.Fatal("a write waits for the answer to the previous one")
		}
	}
	return p
}

func (p *pipeline) sendNext() (writes int) {
	for _, m := range p.dispatch() {
		p.send(m)
		p.sent, writes = append(p.sent, m), writes+len(m.calls)
	}
	return writes
}

func (p *pipeline) answer(i int) {
	batch := &kvpb.Batch{Parts: slices.Repeat([]*kvpb.BatchPart{{}}, len(p.sent[i].calls))}
	p.receive(&nats.Msg{Subject: p.sent[i].msg.Reply, Data: must.OrPanic(proto.Marshal(batch))})
}

func TestPipelineContinuesAtANewLeader(t *testing.T) {
	p := startPipeline(t)
	p.term = func() uint64 { return 2 }
	p.repeat(p.sent[0].sent)
	p.resume(p.sent[0].sent)
	if p.sent[0].repeats != 1 || p.sent[1].repeats+p.sendNext() != 0 {
		t.Fatal("the new leader must get the first write alone")
	}
	p.answer(0)
	p.resume(p.sent[0].sent)
	if n := p.sendNext(); n != 2 {
		t.Fatalf("%d writes follow, want 2", n)
	}
	p.answer(3)
	for _, done := range p.done {
		must.OK(t, <-done)
	}
}

func TestEachAttemptNamesItsTerm(t *testing.T) {
	b, forwarded := start(t, elsewhere)
	p := &pipeline{forwarder: b.forwarder}
	p.term = func() uint64 { return 1 }
	write(b, "/b/1")
	postpone(b)
	p.sendNext()
	p.term = func() uint64 { return 2 }
	p.repeat(p.sent[0].sent)
	for _, want := range []string{"1", "2"} {
		must.DeepEqual(t, (<-forwarded).Header.Get(stamp.HeaderTerm), want)
	}
}

func TestLostWriteIsNotRepeatedAfterALaterOne(t *testing.T) {
	p := startPipeline(t)
	p.answer(1)
	p.answer(2)
	now := time.Now().Add(p.repeatAfter + 3*p.latency)
	p.repeat(now)
	p.resume(now)
	if p.sent[0].repeats+p.sendNext() != 0 || api.KindOf(<-p.done[0]) != api.KindTimeout {
		t.Error("the first write must fail with an unknown outcome")
	}
}

func TestAnswersOfASlowLeaderCount(t *testing.T) {
	p := startPipeline(t)
	began := p.sent[0].sent
	for _, m := range p.sent {
		m.calls[0].deadline = began.Add(p.patience)
	}
	for waited := time.Duration(0); waited < 2*p.patience; waited += retryPause {
		p.repeat(began.Add(waited))
		p.resume(began.Add(waited))
	}
	for i, done := range p.done {
		p.answer(i)
		must.OK(t, <-done)
	}
}
