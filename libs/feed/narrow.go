package feed

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/largepage"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// narrowFor is how long the link to the leader counts as slow ("narrow") after the second node delivered a large page sooner.
const narrowFor = 10 * time.Minute

// skipFor is how long a follower catches up from the second node alone. It is short because the leader must still learn the
// follower's position, to keep the events after it across a compaction.
const skipFor = 2 * time.Second

// skipsFirst reports whether to poll only the second node, because that node already has the next page. Polling the first node as
// well, only to have the page withheld, would halve the rate at which the follower catches up.
func (f *Follower) skipsFirst() bool {
	if !f.behind {
		f.skipUntil = time.Time{}
	}
	return time.Now().Before(f.skipUntil)
}

// askFirst polls the first subject. While the link to that node is slow, it fetches large pages from the second subject instead.
func (f *Follower) askFirst(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	if !time.Now().Before(f.narrowUntil) {
		return askAt(ctx, f.nc, f.at.First, r)
	}
	page, err := askAt(ctx, withHeader{f.nc, largepage.Header, "true"}, f.at.First, r)
	if err != nil || !largepage.Withheld(page) {
		return page, err
	}
	page, err = askAt(ctx, f.nc, f.at.Second, r)
	if len(page.GetEvents()) == 0 { // that node lags or has failed
		f.narrowUntil = time.Time{}
	} else {
		f.skipUntil = time.Now().Add(skipFor)
	}
	return page, err
}
