package history

import (
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// backfiller runs one fanout.Backfill at a time: a read of the events from before this replica started. Requests that wait for a
// running backfill usually find that it has read the events that they need too.
type backfiller struct {
	turn    chan struct{} // a semaphore that allows one backfill at a time, and guards retryAt
	retryAt time.Time     // after a failure, no backfill starts before this time
}

// backfill reads the events from before this replica of the fan-out started, as far back as the ranges of a kv.sync request need.
// If that fails or times out, the reply reports the ranges as changed, which is always safe. A slow backfill continues in the
// background, for later requests.
func (q *Server) backfill(s *fanout.Snapshot, ranges []*kvpb.SyncRange) {
	f := &q.backfiller
	for timeout := time.After(follow.Timeout); s.Backfill(ranges) != nil; {
		select {
		case f.turn <- struct{}{}:
		case <-timeout:
			return
		}
		b := s.Backfill(ranges)
		if b == nil || time.Now().Before(f.retryAt) {
			<-f.turn
			return
		}
		go func() {
			if err := q.runBackfill(b); err != nil {
				f.retryAt = time.Now().Add(backfillPause)
				q.Log.Info("cannot read the events from before this replica started: watches will request them individually", "error", err)
			}
			<-f.turn
		}()
	}
}

// runBackfill reads each page from any node, or else from the leader.
func (q *Server) runBackfill(b *fanout.Backfill) error {
	for {
		done, err := q.backfillPage(b, feed.SubjectAny)
		if err != nil {
			done, err = q.backfillPage(b, feed.SubjectLeader)
		}
		if done || err != nil {
			return err
		}
	}
}

func (q *Server) backfillPage(b *fanout.Backfill, subject string) (done bool, err error) {
	ctx, cancel := q.storeLimit.Apply(q.ctx, follow.Timeout)
	page, err := feed.Ask(ctx, q.Nodes.With(delivery.HeaderKeysOnly), subject, b.Request())
	cancel()
	if err == nil {
		q.scan(fair.Sender{}, func() { done, err = b.Add(page) })
	}
	return done, err
}
