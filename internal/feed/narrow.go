package feed

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// narrowFor is how long the link to the leader counts as slow ("narrow") after another node, polled at Subjects.Second, has
// delivered a large page sooner than the leader.
const narrowFor = 10 * time.Minute

// skipFor is how long a reader of the feed catches up by polling only Subjects.Second, and not the leader. It is short because
// the leader must still learn the reader's position, in order to keep the later events across a compaction.
const skipFor = 2 * time.Second

// skipsFirst reports whether to poll only Subjects.Second, because the node that answers there already has the next page. Over a
// slow link, the node at Subjects.First would withhold a large page anyway, and polling it too would halve the rate at which the
// reader catches up.
func (f *Follower) skipsFirst() bool {
	if !f.behind {
		f.skipUntil = time.Time{}
	}
	return time.Now().Before(f.skipUntil)
}

// askFirst polls Subjects.First. While the link to the node that answers there is slow, it fetches large pages from
// Subjects.Second instead.
func (f *Follower) askFirst(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if !time.Now().Before(f.narrowUntil) {
		return askAt(ctx, f.nc, f.at.First, r)
	}
	page, err := askAt(ctx, withHeader{f.nc, longpoll.HeaderWithhold, "true"}, f.at.First, r)
	if err != nil || !longpoll.Withheld(page) {
		return page, err
	}
	page, err = askAt(ctx, f.nc, f.at.Second, r)
	if len(page.GetEvents()) == 0 { // the node at Subjects.Second lags or has failed
		f.narrowUntil = time.Time{}
	} else {
		f.skipUntil = time.Now().Add(skipFor)
	}
	return page, err
}
