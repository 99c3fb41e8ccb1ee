package hub

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// deleteMany returns a hub for which ten events are large, and a function that deletes 200 keys.
func deleteMany(t *testing.T, largeBytes int) (h *Hub, m *memory, keys []string, deleteAll func() int64) {
	m = newMemory()
	for i := range 200 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	m.write(keys, make([]byte, 100))
	h = start(t, m)
	h.large.revisionBytes, h.large.bytesMax, h.large.patience = 10*messageBytes, largeBytes, 0
	return h, m, keys, func() int64 { return m.write(keys, nil) }
}

func watching(t *testing.T, h *Hub, spec Spec) *Stream {
	s := h.Stream(time.Hour)
	s.Fragments = true
	t.Cleanup(s.Close)
	watch1(t, s, 1, spec)
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
	return s
}

// received returns the keys of a message, and the size of its largest response.
func received(t *testing.T, m Message) (keys []string, largest int) {
	t.Helper()
	if m.Kind != Events {
		t.Fatalf("got %+v", m)
	}
	size, open := 0, true
	if m.Fragment {
		size = 1000
	}
	err := m.Batch.Send(t.Context(), size, func(wire [][]byte, fragment bool) error {
		if !open || fragment && !m.Fragment {
			t.Error("the revision is split")
		}
		var r etcdserverpb.WatchResponse
		body := bytes.Join(wire, nil)
		err := proto.Unmarshal(body, &r)
		for _, e := range r.Events {
			keys = append(keys, string(e.Kv.Key))
		}
		open, largest = fragment, max(largest, len(body))
		return err
	})
	if err != nil || open {
		t.Fatalf("the last response is a fragment, or: %v", err)
	}
	return keys, largest
}

func TestLargeRevision(t *testing.T) {
	h, m, keys, deleteAll := deleteMany(t, 10_000)
	other := watching(t, h, Spec{Key: "z", PrevKV: true})
	one := watching(t, h, Spec{Key: "k199", End: "\x00", PrevKV: true})
	whole := watching(t, h, Spec{Key: "k", End: "\x00"})
	fragments := watching(t, h, Spec{Key: "k", End: "\x00", PrevKV: true, Fragment: true})
	tooLarge := watching(t, h, Spec{Key: "k", End: "\x00", PrevKV: true})
	revision := deleteAll()
	m.write([]string{"z"}, []byte("v"))

	want(t, other, Message{Kind: Events, Watch: 1, Revision: revision + 1})
	h.mu.Lock()
	if h.window.Len() != 1 || other.late > 0 {
		t.Errorf("the hub keeps %d events, and %d watches of other keys are late", h.window.Len(), other.late)
	}
	h.mu.Unlock()
	if n := m.prevPages.Load(); n > 0 {
		t.Errorf("the watch of another key waited for %d pages with previous values", n)
	}
	for s, keys := range map[*Stream][]string{one: keys[199:], whole: keys, fragments: keys} {
		var got []string
		for len(got) <= len(keys) {
			more, largest := received(t, next(t, s))
			got = append(got, more...)
			if len(got) < len(keys) || s == fragments && largest >= 1000 {
				t.Fatalf("a message of %d events, in responses of up to %d bytes", len(more), largest)
			}
		}
		if !slices.Equal(got, append(slices.Clone(keys), "z")) {
			t.Errorf("got %q", got)
		}
	}
	if got := next(t, tooLarge); got.Kind != Canceled || got.Compacted != revision+1 || got.Refused == "" {
		t.Errorf("got %+v", got)
	}
}

// A response counts for as long as anybody has it, and watches of one scope share it.
func TestLargeResponsesShareTheirMemory(t *testing.T) {
	h, _, keys, deleteAll := deleteMany(t, 4000)
	first, same := watching(t, h, Spec{Key: "k", End: "l"}), watching(t, h, Spec{Key: "k", End: "l"})
	early, later := watching(t, h, Spec{Key: "k", End: "m"}), watching(t, h, Spec{Key: "k", End: "n"})
	deleteAll()
	unread := next(t, first).Batch
	if wire, ends := (&Batch{parts: unread.parts}).Wire(); len(ends) != len(keys) || ends[len(keys)-1] != len(wire) {
		t.Errorf("%d events in %d bytes", len(ends), len(wire))
	}
	if got := next(t, same); got.Batch != unread {
		t.Errorf("got %+v", got)
	}
	if got := next(t, early); got.Kind != Canceled {
		t.Errorf("got %+v", got)
	}
	runtime.KeepAlive(unread)
	if got, _ := received(t, next(t, later)); !slices.Equal(got, keys) {
		t.Errorf("got %q", got)
	}
}

// A response that has been sent to all of its watches makes room without being collected.
func TestSentResponseMakesRoom(t *testing.T) {
	h, _, _, deleteAll := deleteMany(t, 4000)
	first, same := watching(t, h, Spec{Key: "k", End: "l"}), watching(t, h, Spec{Key: "k", End: "l"})
	early, later := watching(t, h, Spec{Key: "k", End: "m"}), watching(t, h, Spec{Key: "k", End: "n"})
	deleteAll()
	shared := next(t, first).Batch
	next(t, same)
	shared.Sent()
	if got := next(t, early); got.Kind != Canceled {
		t.Errorf("beside an unsent response: %+v", got)
	}
	shared.Sent()
	if got := next(t, later); got.Kind != Events {
		t.Errorf("after all were sent: %+v", got)
	}
	runtime.KeepAlive(shared)
}
