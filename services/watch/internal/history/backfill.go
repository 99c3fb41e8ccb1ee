package history

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// backfiller runs one fanout.Backfill at a time. Requests that wait for it usually find
// that it has covered their positions too.
type backfiller struct {
	mu      sync.Mutex
	retryAt time.Time // after a failure
}

// backfill has the snapshot learn what happened before the replica's start, as far as the
// ranges need it. If that fails they count as changed, which is always safe.
func (q *Server) backfill(s *fanout.Snapshot, ranges []*kvpb.SyncRange) {
	if s.Backfill(ranges) == nil {
		return
	}
	ctx, cancel := context.WithTimeout(q.ctx, follow.Timeout)
	defer cancel()
	f := &q.backfiller
	f.mu.Lock()
	defer f.mu.Unlock()
	b := s.Backfill(ranges)
	if b == nil || ctx.Err() != nil || time.Now().Before(f.retryAt) {
		return
	}
	for done := false; !done; {
		var err error
		for _, subject := range []string{feed.SubjectAny, feed.SubjectLeader} {
			var page *kvpb.FeedResponse
			if page, err = feed.Ask(ctx, q.Nodes.With(delivery.HeaderKeysOnly), subject, b.Request()); err == nil {
				q.scan(fair.Sender{}, func() { done, err = b.Add(page) })
			}
			if err == nil {
				break
			}
		}
		if err != nil {
			f.retryAt = time.Now().Add(backfillPause)
			q.Log.Info("cannot read the events from before this replica started: watches will request them individually", "error", err)
			return
		}
	}
}
