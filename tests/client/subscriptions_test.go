package client

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// The fake fan-out refuses kv.sync with ranges, as those of earlier releases do.
func TestWatchIsConfirmedByOlderFanOut(t *testing.T) {
	t.Parallel()
	f := newFan(t)
	w := watch(t, f, client.Key("/a"))
	for other, ctx := f.commit(true, "/other"), deadline(t); w.Through().Revision < other; time.Sleep(10 * time.Millisecond) {
		f.progress()
		if ctx.Err() != nil {
			t.Fatalf("the quiet watch stays at %v", w.Through())
		}
	}
	f.commit(true, "/a")
	f.progress()
	expect(t, w, "3 /a")

	f.set(func() { f.put(true, "/a"); f.compacted = f.put(true, "/other") })
	f.progress()
	if _, err := w.Next(deadline(t)); !errors.Is(err, client.ErrCompacted) || w.Through().Revision != 3 {
		t.Errorf("after a missed event was compacted: %v, through %v", err, w.Through())
	}
}

// laggingFan has published revision 1, while the store is at revision 3.
func laggingFan(t *testing.T) *fan {
	f := newFanWithoutNode(t)
	f.b.serve(api.SubjectRange, func(_ int, m *nats.Msg) *nats.Msg {
		if reads(t, m, &kvpb.RangeRequest{}).Serializable {
			t.Error("the revision is not read linearizably")
		}
		return answers(&kvpb.RangeResponse{Revision: 3})
	})
	return f
}

// While a bucket's purge has yet to remove a key, a node answers only ranges of it with both count_only and keys_only.
func TestWatchStartsWhileItsKeyAwaitsAPurge(t *testing.T) {
	t.Parallel()
	f := newFanWithoutNode(t)
	f.b.serve(api.SubjectRange, func(_ int, m *nats.Msg) *nats.Msg {
		if ask := reads(t, m, &kvpb.RangeRequest{}); !ask.CountOnly || !ask.KeysOnly {
			return fails(api.KindBadRequest) // a node's error is retryable, which would only delay the failure of this test
		}
		return answers(&kvpb.RangeResponse{Revision: 1})
	})
	w := watch(t, f, client.Key("/a"))
	f.commit(false, "/a")
	expect(t, w, "2 /a")
}

func TestHistoryWaitsForTheFanOut(t *testing.T) {
	t.Parallel()
	f := laggingFan(t)
	f.commit(true, "/a")
	var last int64
	for e, err := range f.b.client().History(deadline(t), client.Key("/a"), 1) {
		must.OK(t, err)
		last = e.Position.Revision
		if last == 2 {
			f.commit(true, "/a")
		}
	}
	if last != 3 {
		t.Errorf("the history ends at revision %d, the store was at 3", last)
	}
}

func TestHistoryFailsIfTheFanOutStaysBehind(t *testing.T) {
	t.Parallel()
	var last error
	for _, err := range laggingFan(t).b.client(client.Timeout(200*time.Millisecond)).History(t.Context(), client.Key("/a"), 1) {
		last = err
	}
	if !errors.Is(last, client.ErrTimeout) {
		t.Errorf("got %v, want a timeout", last)
	}
}

func TestWatchFromNowSkipsAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	f := laggingFan(t)
	w := watch(t, f, client.Key("/a"))
	for range 3 {
		f.commit(false, "/a")
	}
	expect(t, w, "4 /a")
}
