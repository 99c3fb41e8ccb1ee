package hub

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// waitCounter counts the reads of the history that let the node wait for an event.
type waitCounter struct {
	*memory
	waits atomic.Int64
}

func (c *waitCounter) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if r.GetWaitMillis() > 0 {
		c.waits.Add(1)
	}
	return c.memory.Page(ctx, r)
}

// The late watches of a stream take turns, so one that waits for an event would delay all others.
func TestQuietWatchCatchesUpWithoutWaiting(t *testing.T) {
	source := &waitCounter{memory: newMemory()}
	for range 20 {
		source.told.Store(source.write([]string{"busy"}, []byte("v")))
	}
	h := New(source, slog.New(slog.DiscardHandler))
	waittest.Run(t, func(ctx context.Context) error { h.Run(ctx); return nil })
	s := h.Stream(time.Hour)
	defer s.Close()
	watch1(t, s, 1, Spec{Key: "quiet", From: 2})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 21})
	s.Progress()
	want(t, s, Message{Kind: Progress, Watch: All, Revision: 21})
	if source.pages.Load() == 0 || source.waits.Load() > 0 {
		t.Errorf("%d of %d reads may wait", source.waits.Load(), source.pages.Load())
	}
}

// positionRecorder passes on the positions that the hub reports with FollowPage.
type positionRecorder struct {
	*memory
	revisions chan int64
}

func (p positionRecorder) FollowPage(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	select {
	case p.revisions <- r.GetAfter().GetRevision():
	default:
	}
	return nil, ctx.Err()
}

// A gateway without watches must not delay the removal of compacted history.
func TestUnusedHubReleasesHistory(t *testing.T) {
	source := positionRecorder{newMemory(), make(chan int64, 1)}
	h, ctx := New(source, slog.New(slog.DiscardHandler)), waittest.Context(t)
	waittest.Run(t, func(ctx context.Context) error { h.Run(ctx); return nil })
	h.Stream(time.Hour).Close()
	if err := h.await(ctx); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	h.unused = time.Now().Add(-2 * idleAfter)
	h.mu.Unlock()
	newest := source.write([]string{"a"}, []byte("v"))
	select {
	case revision := <-source.revisions:
		if revision <= newest {
			t.Errorf("the hub still needs the history after revision %d", revision)
		}
	case <-ctx.Done():
		t.Error("the hub has not told the nodes")
	}
}
