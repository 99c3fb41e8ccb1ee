package hub

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// hiding is a store in which a purge hides the values of the key "secret" up to a revision.
type hiding struct {
	*memory
	hidden atomic.Int64
}

func (h *hiding) Hidden() int64 { return h.hidden.Load() }

func (h *hiding) FollowPage(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	return h.memory.Page(ctx, r)
}

func (h *hiding) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	page, err := h.memory.Page(ctx, r)
	for _, e := range page.GetEvents() {
		if kv := e.GetKv(); string(kv.GetKey()) == "secret" && kv.GetModRevision() < h.Hidden() {
			return nil, &api.Error{Kind: api.KindCompacted, ModRevision: kv.GetModRevision(), Compacted: h.Hidden() + 1}
		}
	}
	return page, err
}

func TestPurgeEndsOnlyNewWatchesOfItsValues(t *testing.T) {
	store := &hiding{memory: newMemory()}
	h := New(store, slog.New(slog.DiscardHandler))
	waittest.Run(t, func(ctx context.Context) error { h.Run(ctx); return nil })
	watch := func(spec Spec) *Stream {
		s := h.Stream(time.Hour)
		t.Cleanup(s.Close)
		must.OK(t, s.Watch(t.Context(), 1, spec))
		must.Equal(t, next(t, s).Kind, Created)
		return s
	}
	live := watch(Spec{Key: "secret"})
	slow := watch(Spec{Key: "secret", From: 1}) // it stays behind until its client reads
	put := store.write([]string{"secret", "other"}, []byte("v"))
	must.Equal(t, next(t, live).Batch.first(), put)
	purge := store.write([]string{"secret"}, nil)
	must.Equal(t, next(t, live).Batch.first(), purge)
	store.hidden.Store(purge)

	refused := next(t, watch(Spec{Key: "secret", From: put})) // the hub has the events in memory
	must.Equal(t, refused.Kind, Canceled)
	must.Equal(t, refused.Compacted, purge+1)
	must.Equal(t, next(t, watch(Spec{Key: "other", From: put})).Batch.first(), put)

	deletes := next(t, watch(Spec{Key: "secret", From: put, NoPut: true}))
	must.Equal(t, deletes.Kind, Events)
	must.Equal(t, deletes.Batch.first(), purge)
	must.Equal(t, next(t, watch(Spec{Key: "secret", From: put, NoPut: true, PrevKV: true})).Kind, Canceled)

	h.mu.Lock()
	h.window = newWindow(purge) // so the slow watch has to read from the store
	h.mu.Unlock()
	must.Equal(t, next(t, slow).Kind, Events)
}
