package backend

import (
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

func refusal(kind api.Kind) *nats.Msg {
	e := api.Errorf(kind, "test")
	return &nats.Msg{Header: e.Header(), Data: e.Body()}
}

// start returns a backend, and the requests of the principal 7 that it forwards.
func start(t *testing.T, submit Submit) (*Backend, <-chan *nats.Msg) {
	t.Helper()
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "a", RouteListen: "127.0.0.1:0", ClusterName: "test", Secret: "secret"})
	must.OK(t, err)
	t.Cleanup(bus.Close)
	conn, err := bus.Delegate()
	must.OK(t, err)
	forwarded := make(chan *nats.Msg, 4096)
	must.OK(t, must.Err(conn.ChanSubscribe(natsbus.As("7")+">", forwarded)))
	var term atomic.Uint64 // there is always another leader
	b, err := New(submit, func() uint64 { return term.Add(1) }, conn, 0)
	must.OK(t, err)
	return b, forwarded
}

func elsewhere(string, *nats.Msg, func(*nats.Msg)) bool { return false }

func parts(m *nats.Msg) int {
	var batch kvpb.Batch
	proto.Unmarshal(m.Data, &batch)
	return len(batch.Parts)
}

// postpone extends the deadlines of the queued calls.
func postpone(b *Backend) {
	for _, s := range b.forwarder.streams {
		for _, c := range s.waiting {
			c.deadline = time.Now().Add(time.Hour)
		}
	}
}

func write(b *Backend, key string) <-chan error { return writeAs(b, "writer", key) }

func writeAs(b *Backend, sender, key string) <-chan error {
	done := make(chan error, 1)
	b.Go(Request{Principal: "7", Sender: fair.Named(sender), Reply: "_INBOX." + sender + ".1", Subject: api.SubjectBucketWrite, Write: true}, &kvpb.BucketWriteRequest{Key: []byte(key)}, func(_ *nats.Msg, err error) { done <- err })
	return done
}

func TestLostBatchIsRepeatedWithItsIDs(t *testing.T) {
	b, forwarded := start(t, elsewhere)
	first, second := write(b, "/b/1"), write(b, "/b/2")
	postpone(b)
	go b.Run(t.Context())
	lost := <-forwarded
	var batch kvpb.Batch
	proto.Unmarshal(lost.Data, &batch)
	if len(batch.Parts) != 2 || batch.Parts[0].Header()[api.HeaderMsgID] == nil {
		t.Fatalf("forwarded %v", &batch)
	}
	failed := refusal(api.KindCompareFailed)
	answers, _ := proto.Marshal(&kvpb.Batch{Parts: []*kvpb.BatchPart{{}, kvpb.NewBatchPart("", failed.Header, failed.Data)}})
	go func() {
		for {
			select {
			case again := <-forwarded:
				var repeated kvpb.Batch
				proto.Unmarshal(again.Data, &repeated)
				for i, part := range repeated.Parts {
					if part.Header()[api.HeaderMsgID][0] != batch.Parts[i].Header()[api.HeaderMsgID][0] {
						t.Error("a write is repeated with another id")
					}
				}
				again.Respond(answers)
			case <-t.Context().Done():
				return
			}
		}
	}()
	if err1, err2 := <-first, <-second; err1 != nil || api.KindOf(err2) != api.KindCompareFailed {
		t.Fatalf("the writes end with %v and %v", err1, err2)
	}
	if n := b.forwarder.bytes.Used(); n != 0 {
		t.Fatalf("%d bytes are still counted", n)
	}
}

func TestLateAnswerCountsAndTheRestWaits(t *testing.T) {
	b, forwarded := start(t, elsewhere)
	var done []<-chan error
	for i := range inFlightMax + 1 {
		done = append(done, writeAs(b, fmt.Sprint("writer", i), "/b/1"))
	}
	postpone(b)
	go b.Run(t.Context())
	first := <-forwarded
	for m := <-forwarded; m.Reply != first.Reply; m = <-forwarded { // until it is repeated
		if parts(m) == 1 {
			t.Fatal("more writes are in flight than the limit")
		}
	}
	answers := &kvpb.Batch{}
	for range api.MaxBatchParts {
		answers.Parts = append(answers.Parts, &kvpb.BatchPart{})
	}
	body, _ := proto.Marshal(answers)
	first.Respond(body)
	must.OK(t, <-done[0])
	for m := <-forwarded; parts(m) != 1; m = <-forwarded { // the last write
	}
}

func TestWriteWithoutIDIsNotRepeated(t *testing.T) {
	attempts := 0
	b, _ := start(t, func(_ string, _ *nats.Msg, done func(*nats.Msg)) bool {
		attempts++
		done(refusal(api.KindTimeout))
		return true
	})
	go b.Run(t.Context())
	if err := <-write(b, "/b/1"); attempts != 1 || !strings.Contains(err.Error(), "may have taken effect") {
		t.Fatalf("%v after %d attempts", err, attempts)
	}
}

func TestRefusalOfARepeatLeavesTheOutcomeUnknown(t *testing.T) {
	for _, kind := range []api.Kind{api.KindUnauthenticated, api.KindUnknownOperation, api.KindNoSpace, api.KindOverloaded} {
		var got error
		c := &call{Write: true, MsgID: "id", unknown: true, done: func(_ *nats.Msg, err error) { got = err }}
		new(forwarder).settle(c, refusal(kind), nil)
		if !strings.Contains(got.Error(), "may have taken effect") {
			t.Errorf("%s: %v", kind, got)
		}
	}
}

func TestBacklogIsBoundedAndShared(t *testing.T) {
	b, _ := start(t, elsewhere)
	key := strings.Repeat("k", 1<<20)
	for range max(forwardedBytesMax, fair.BurstBytes()) >> 20 {
		write(b, key)
	}
	if err := <-write(b, key); api.KindOf(err) != api.KindOverloaded {
		t.Fatal(err)
	}
	writeAs(b, "neighbour", key)
	if next := b.forwarder.dispatch(); len(next) != 2 || next[1].calls[0].Sender.Name != "neighbour" {
		t.Error("the neighbour's write was refused, or waits behind the backlog")
	}
}

func TestBacklogKeepsItsSizeUnderAMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(96 << 20))
	b, _ := start(t, elsewhere)
	c := &call{body: make([]byte, 10_000)}
	for i := range forwardedBytesMax / c.size() {
		if !b.forwarder.admit(c) {
			t.Fatalf("write %d was refused", i)
		}
	}
}

func TestSmallWritePassesABurstOfOtherConnections(t *testing.T) {
	b, _ := start(t, elsewhere)
	const fitting = inFlightBytesMax >> 20
	for i := range fitting + 2 {
		writeAs(b, fmt.Sprint("writer", i), strings.Repeat("k", 1<<20))
	}
	b.forwarder.dispatch()
	writeAs(b, fmt.Sprint("writer", fitting), "/b/behind its own large write")
	for _, key := range []string{"/b/1", "/b/2", strings.Repeat("k", smallCall)} {
		writeAs(b, "neighbour", key)
	}
	if next := b.forwarder.dispatch(); len(next) != 1 || len(next[0].calls) != 2 || next[0].calls[0].Sender.Name != "neighbour" {
		t.Errorf("%d messages follow, want one with only the neighbour's small writes", len(next))
	}
}
