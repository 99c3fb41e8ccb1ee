package hub

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// narrowSource is a store behind a leaf link that the history of one key does not fit through.
type narrowSource struct{ *memory }

func (s narrowSource) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if string(r.Key) == "large" {
		return nil, api.Errorf(api.KindTooLarge, "it does not fit")
	}
	return s.memory.Page(ctx, r)
}

// A watch that can never get its next event is canceled, and others go on.
func TestOversizedEvent(t *testing.T) {
	m := newMemory()
	m.told.Store(m.write([]string{"large", "small"}, []byte("v")))
	h := New(narrowSource{m}, slog.New(slog.DiscardHandler))
	go h.Run(t.Context())
	s := h.Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "large", From: 2})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
	want(t, s, Message{Kind: Canceled, Watch: 1, Revision: 2, Refused: "kvorum: it does not fit"})
	watch1(t, s, 1, Spec{Key: "small", From: 2}) // the id is free again
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
	want(t, s, Message{Kind: Events, Watch: 1, Revision: 2})
}
