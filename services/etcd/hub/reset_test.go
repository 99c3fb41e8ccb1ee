package hub

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// replacingSource finds another store when it is asked for history.
type replacingSource struct {
	*memory
	hub *Hub
}

func (s *replacingSource) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	s.hub.Reset(7, func() {})
	return s.memory.Page(ctx, r)
}

// A watch that is catching up gets nothing of the new store, and its stream serves new watches.
func TestResetDuringCatchUp(t *testing.T) {
	source := &replacingSource{memory: newMemory()}
	source.told.Store(source.write([]string{"k"}, nil))
	source.hub = New(source, slog.New(slog.DiscardHandler))
	go source.hub.Run(t.Context())
	s := source.hub.Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "k", From: 2})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2})
	want(t, s, Message{Kind: Canceled, Watch: 1, Compacted: 7, Refused: refusedReplaced, Generation: 1})
	watch1(t, s, 1, Spec{Key: "k"})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 2, Generation: 1})
	source.write([]string{"k"}, nil)
	want(t, s, Message{Kind: Events, Watch: 1, Revision: 3, Generation: 1})
}
