package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// askBatch sends requests in one message and gives the answers.
func askBatch(t *testing.T, nc *nats.Conn, subject string, parts ...*kvpb.BatchPart) []*kvpb.BatchPart {
	t.Helper()
	body, err := proto.Marshal(&kvpb.Batch{Parts: parts})
	if err != nil {
		t.Fatal(err)
	}
	m := answered(t, nc, &nats.Msg{Subject: subject, Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: body})
	if e := api.ParseError(m.Header, m.Data); e != nil {
		t.Fatal(e)
	}
	answers := &kvpb.Batch{}
	if err := proto.Unmarshal(m.Data, answers); err != nil || len(answers.Parts) != len(parts) {
		t.Fatalf("%d answers to %d requests (%v)", len(answers.Parts), len(parts), err)
	}
	return answers.Parts
}

// Each request of a batch is answered in its place as if it had come by itself.
func TestBatch(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	cl := c.Client()
	first, err := cl.Put(ctx, "/a", []byte("1"))
	if err != nil {
		t.Fatal(err)
	}
	answers := askBatch(t, cl.Conn(), api.SubjectBatchLeader,
		&kvpb.BatchPart{Subject: "kv.put.a", Headers: []string{"Kv-If-Revision", fmt.Sprint(first.Revision)}, Body: []byte("2")},
		&kvpb.BatchPart{Subject: "kv.put.a", Headers: []string{"Kv-If-Revision", "1000"}, Body: []byte("3")},
		&kvpb.BatchPart{Subject: "kv.put.b", Headers: []string{"Kv-Colour", "red"}},
		&kvpb.BatchPart{Subject: "kv.frobnicate"},
		&kvpb.BatchPart{Subject: "kv.lock.x", Body: []byte("{}")},
		&kvpb.BatchPart{Subject: api.SubjectBatch, Headers: []string{api.HeaderContentType, api.ContentProtobuf}, Body: []byte("\x0a\x00")},
		&kvpb.BatchPart{Subject: "kv.txn", Body: []byte(`{"then":[{"put":{"key":"/c","value":"4"}}]}`)},
	)
	for i, want := range []api.Kind{"", api.KindCompareFailed, api.KindBadRequest, api.KindUnknownOperation, api.KindBadRequest, api.KindBadRequest, ""} {
		got := api.Kind("")
		if e := api.ParseError(answers[i].Header(), answers[i].Body); e != nil {
			got = e.Kind
		}
		if got != want {
			t.Errorf("request %d: %q, want %q: %s", i, got, want, answers[i].Body)
		}
	}
	answers = askBatch(t, cl.Conn(), api.SubjectBatch, &kvpb.BatchPart{Subject: "kv.get.a"}, &kvpb.BatchPart{Subject: "kv.get.c"})
	if !bytes.Equal(answers[0].Body, []byte("2")) || !bytes.Equal(answers[1].Body, []byte("4")) {
		t.Errorf("read %q and %q", answers[0].Body, answers[1].Body)
	}
}

// Answers that do not fit beside each other are asked for again by themselves.
func TestBatchOfLargeAnswers(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx := bounded(t)
	cl := c.Client()
	large := bytes.Repeat([]byte("v"), 1400<<10)
	if _, err := cl.Put(ctx, "/large", large); err != nil {
		t.Fatal(err)
	}
	answers := askBatch(t, cl.Conn(), api.SubjectBatch, slices.Repeat([]*kvpb.BatchPart{{Subject: "kv.get.large"}}, 8)...)
	given := 0
	for _, a := range answers {
		if e := api.ParseError(a.Header(), a.Body); e == nil && bytes.Equal(a.Body, large) {
			given++
		} else if e == nil || e.Kind != api.KindTimeout {
			t.Errorf("%d bytes, %v", len(a.Body), e)
		}
	}
	if given == 0 || given == len(answers) {
		t.Errorf("%d of %d in one message", given, len(answers))
	}
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 4 {
				if kv, err := cl.Get(ctx, "/large"); err != nil || !bytes.Equal(kv.Value, large) {
					t.Errorf("%d bytes, %v", len(kv.Value), err)
				}
			}
		})
	}
	wg.Wait()
}

// answering starts a server that answers gets and batches with the handlers, and a client of it.
func answering(t *testing.T, get, batch nats.MsgHandler) *client.Client {
	t.Helper()
	bus, err := natsbus.StartClient(natsbus.ClientConfig{Name: "old", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "old", Secret: "0123456789abcdef"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(bus.Close)
	nc, err := bus.Service()
	if err != nil {
		t.Fatal(err)
	}
	for subject, h := range map[string]nats.MsgHandler{api.SubjectGet + ">": get, api.SubjectBatch: batch} {
		if _, err := nc.Subscribe(subject, h); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return connect.Client(t, bus.URL())
}

// refuse answers a batch as a server does that knows of none.
func refuse(m *nats.Msg) {
	e := api.Errorf(api.KindUnknownOperation, "what is a batch?")
	_ = m.RespondMsg(&nats.Msg{Header: nats.Header(e.Header()), Data: e.Body()})
}

// hundredGets are made at the same time.
func hundredGets(t *testing.T, cl *client.Client, want string) {
	t.Helper()
	var wg sync.WaitGroup
	for range 100 {
		wg.Go(func() {
			if kv, err := cl.Get(bounded(t), "/a"); err != nil || string(kv.Value) != want {
				t.Errorf("%d bytes, %v", len(kv.Value), err)
			}
		})
	}
	wg.Wait()
}

// Once a client knows that answers are large, each takes a message of its own, until they
// are small again.
func TestLargeAnswersAlone(t *testing.T) {
	var value atomic.Value
	var batches atomic.Int64
	cl := answering(t, func(m *nats.Msg) { _ = m.Respond([]byte(value.Load().(string))) }, func(m *nats.Msg) {
		batches.Add(1)
		refuse(m)
	})
	ctx := bounded(t)
	for range 3 {
		value.Store(strings.Repeat("v", 65<<10))
		if _, err := cl.Get(ctx, "/a"); err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Conn().RequestWithContext(ctx, api.SubjectBatch, nil); err != nil { // behind all earlier ones
			t.Fatal(err)
		}
		before := batches.Load()
		hundredGets(t, cl, value.Load().(string))
		if n := batches.Load() - before; n > 0 {
			t.Errorf("large answers in %d batches", n)
		}
		value.Store("small")
		for batches.Load() == before && ctx.Err() == nil {
			hundredGets(t, cl, "small")
		}
		if ctx.Err() != nil {
			t.Fatal("small answers share no message")
		}
	}
}

// A client whose batches are refused, by an older cluster for one, sends its
// requests by themselves.
func TestBatchesRefused(t *testing.T) {
	t.Parallel()
	refused := make(chan struct{}, 1000)
	cl := answering(t, func(m *nats.Msg) { _ = m.Respond([]byte("alone")) }, func(m *nats.Msg) {
		refused <- struct{}{}
		refuse(m)
	})
	for ctx := bounded(t); len(refused) == 0; hundredGets(t, cl, "alone") {
		if ctx.Err() != nil {
			t.Fatal("no batch was sent")
		}
	}
}
