package hub

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// want reads a message and compares all of it but the batch.
func want(t *testing.T, s *Stream, w Message) Message {
	t.Helper()
	m := next(t, s)
	got := m
	got.Batch, got.begins, got.bytes = nil, nil, 0
	if got != w {
		t.Fatalf("got %+v, want %+v", got, w)
	}
	return m
}

func watch1(t *testing.T, s *Stream, id int64, spec Spec) {
	t.Helper()
	if err := s.Watch(t.Context(), id, spec); err != nil {
		t.Fatal(err)
	}
}

func TestWatchFromNow(t *testing.T) {
	m := newMemory()
	m.write([]string{"a"}, []byte("old"))
	h := start(t, m)
	s := h.Stream(time.Hour)
	defer s.Close()
	m.told.Store(m.write([]string{"a"}, []byte("known"))) // perhaps not yet to the hub
	watch1(t, s, 0, Spec{Key: "a"})
	want(t, s, Message{Kind: Created, Watch: 0, Revision: 3})
	m.write([]string{"b", "a"}, []byte("new"))
	got := want(t, s, Message{Kind: Events, Watch: 0, Revision: 4})
	if string(got.Batch.events[0].Kv.Value) != "new" {
		t.Errorf("got %v", got.Batch.events)
	}
	m.told.Store(9) // the hub does not know yet
	s.Cancel(0)
	want(t, s, Message{Kind: Canceled, Watch: 0, Revision: 9})
}

func TestRefused(t *testing.T) {
	s := start(t, newMemory()).Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 7, Spec{Key: "a"})
	want(t, s, Message{Kind: Created, Watch: 7, Revision: 1})
	watch1(t, s, 7, Spec{Key: "a"})
	want(t, s, Message{Kind: Created, Watch: All, Revision: 1, Refused: refusedDuplicate})
	watch1(t, s, 8, Spec{Key: "b", End: "b"})
	want(t, s, Message{Kind: Created, Watch: All, Revision: 1, Refused: refusedEmpty})
}

// A watch that needs what is compacted is told so, also where the hub still has
// it; from the compacted revision on everything can be had.
func TestCompacted(t *testing.T) {
	m := newMemory()
	h := start(t, m)
	s := h.Stream(time.Hour)
	defer s.Close()
	if err := h.await(t.Context()); err != nil { // so that it has all that follows
		t.Fatal(err)
	}
	for range 5 {
		m.write([]string{"a"}, []byte("v"))
	}
	m.told.Store(6)
	s.Progress()
	want(t, s, Message{Kind: Progress, Watch: All, Revision: 6})
	m.compact(4)
	m.told.Store(m.write([]string{"b"}, []byte("v")))
	s.Progress()
	want(t, s, Message{Kind: Progress, Watch: All, Revision: 7})
	watch1(t, s, 2, Spec{Key: "a", From: 3})
	want(t, s, Message{Kind: Created, Watch: 2, Revision: 7})
	want(t, s, Message{Kind: Canceled, Watch: 2, Compacted: 4})
	watch1(t, s, 3, Spec{Key: "a", From: 4})
	want(t, s, Message{Kind: Created, Watch: 3, Revision: 7})
	if got := next(t, s); got.Kind != Events || len(got.Batch.events) != 3 {
		t.Errorf("from the compacted revision on: %+v", got)
	}
}

// Progress of all waits for watches that are late and for what clients know.
func TestProgressWaits(t *testing.T) {
	m := newMemory()
	m.write([]string{"a"}, []byte("v"))
	s := start(t, m).Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "a", From: 2})
	m.told.Store(3)
	s.Progress()
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
	if got := next(t, s); got.Kind != Events {
		t.Fatalf("got %+v before the events", got)
	}
	m.write([]string{"b"}, []byte("v"))
	want(t, s, Message{Kind: Progress, Watch: All, Revision: 3})
}

// Progress below where a watch begins would have its client resume too early.
func TestProgressWaitsForTheFuture(t *testing.T) {
	m := newMemory()
	s := start(t, m).Stream(time.Millisecond)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "a", From: 4, Notify: true})
	watch1(t, s, 2, Spec{Key: "a", Notify: true})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 1})
	want(t, s, Message{Kind: Created, Watch: 2, Revision: 1})
	s.Progress()
	want(t, s, Message{Kind: Progress, Watch: 2, Revision: 1})
	m.write([]string{"b"}, nil)
	m.write([]string{"b"}, nil)
	heard := map[int64]bool{}
	for len(heard) < 3 {
		got := next(t, s)
		if got.Kind != Progress || got.Watch != 2 && got.Revision < 3 {
			t.Fatalf("got %+v", got)
		}
		heard[got.Watch] = true
	}
}

func TestNotify(t *testing.T) {
	m := newMemory()
	s := start(t, m).Stream(time.Millisecond)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "a"})
	watch1(t, s, 2, Spec{Key: "a", Notify: true})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 1})
	want(t, s, Message{Kind: Created, Watch: 2, Revision: 1})
	want(t, s, Message{Kind: Progress, Watch: 2, Revision: 1})
	want(t, s, Message{Kind: Progress, Watch: 2, Revision: 1})
}

// A client that takes nothing is not heard any more, and costs no more than its
// share.
func TestClientThatNeverReads(t *testing.T) {
	m := newMemory()
	h := start(t, m)
	s := h.Stream(time.Hour)
	defer s.Close()
	for range requestsMax {
		if err := s.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		watch1(t, s, 0, Spec{Key: "a"})
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Ready(ended); err == nil {
		t.Error("it is heard for ever")
	}
	other := h.Stream(time.Hour)
	defer other.Close()
	watch1(t, other, 1, Spec{Key: "a"})
	next(t, other)
	value := make([]byte, 1<<20)
	for range 20 {
		m.write([]string{"a"}, value)
		next(t, other)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.bytes > queueBytesMax+len(value) || s.late != requestsMax {
		t.Errorf("%d bytes wait, and %d watches are late", s.bytes, s.late)
	}
}

// The store is not followed for nobody.
func TestFollowsOnlyWhenUsed(t *testing.T) {
	m := newMemory()
	h := start(t, m)
	h.Stream(time.Hour).Close()
	if err := h.await(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	h.unused = time.Now().Add(-2 * idleAfter)
	h.mu.Unlock()
	m.write([]string{"a"}, nil)
	for followed := true; followed; {
		h.mu.Lock()
		select {
		case <-h.begun:
		default:
			followed = false
			if h.window.Len() > 0 {
				t.Error("events are kept for nobody")
			}
		}
		h.mu.Unlock()
	}
	s := h.Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "a"})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
}

// The bytes are those that etcd's own messages have.
func TestWire(t *testing.T) {
	kv := &kvpb.KeyValue{Key: []byte("a"), Value: []byte("v"), CreateRevision: 2, ModRevision: 300, Version: 3, Lease: -1}
	prev := &kvpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 3, Version: 2}
	theirs := func(kv *kvpb.KeyValue) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
	}
	for name, b := range map[string]*Batch{
		"with prev":    newBatch([]*kvpb.Event{{Kv: kv, PrevKv: prev}, {Type: kvpb.Event_DELETE, Kv: prev, PrevKv: kv}, {Kv: kv}}, true),
		"without prev": newBatch([]*kvpb.Event{{Kv: kv, PrevKv: prev}, {Type: kvpb.Event_DELETE, Kv: prev}}, false),
	} {
		r := &etcdserverpb.WatchResponse{}
		for _, e := range b.events {
			event := &mvccpb.Event{Type: mvccpb.Event_EventType(e.Type), Kv: theirs(e.Kv)}
			if b.prev && e.PrevKv != nil {
				event.PrevKv = theirs(e.PrevKv)
			}
			r.Events = append(r.Events, event)
		}
		body, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if wire, ends := b.Wire(); string(wire) != string(body) || ends[len(ends)-1] != len(body) {
			t.Errorf("%s: %x, want %x", name, wire, body)
		}
	}
}

// Watches of one range that fall behind together get what they missed as one batch,
// which is looked for and encoded once.
func TestFallBehindTogether(t *testing.T) {
	m := newMemory()
	h := start(t, m)
	s, other := h.Stream(time.Hour), h.Stream(time.Hour)
	defer s.Close()
	defer other.Close()
	const watches, revisions = 20, 100
	for id := range int64(watches) {
		watch1(t, s, id+1, Spec{Key: "a"})
		next(t, s)
	}
	h.share.Store(10 * messageBytes)
	for range revisions {
		m.write([]string{"a"}, []byte("v"))
	}
	m.told.Store(revisions + 1)
	other.Progress() // the hub has come so far
	next(t, other)
	heard, batches := map[int64]int{}, map[*Batch]bool{}
	for id, left := int64(0), watches*revisions; left > 0; heard[id]++ {
		got := next(t, s)
		id = got.Watch
		if at := got.Batch.first(); at != int64(heard[id]+2) {
			t.Fatalf("watch %d hears of %d after %d revisions", id, at, heard[id])
		}
		left -= len(got.Batch.events)
		heard[id] += len(got.Batch.events) - 1
		batches[got.Batch] = true
	}
	if len(batches) > revisions { // many have a single revision
		t.Errorf("%d batches for %d watches", len(batches), watches)
	}
}
