package follow

import (
	"cmp"
	"context"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
)

// holdEvery is how often a backup that writes a base tells the nodes where it will continue.
const holdEvery = 2 * time.Second

// holdHistory returns a function to call for each page of a base. The backup reads no events while
// it writes a base, so that function polls instead: the nodes then keep the events after the base,
// even if they are compacted meanwhile. at is nil for a base of the newest revision.
func (f *following) holdHistory(ctx context.Context, at *kvpb.BackupPage) func() {
	revision := cmp.Or(at.GetRevision(), f.identifiedAt)
	var polled time.Time
	return func() {
		if time.Since(polled) < holdEvery {
			return
		}
		limited, cancel := context.WithTimeout(ctx, holdEvery)
		defer cancel()
		// A failure costs nothing unless a compaction follows, which the feed then reports.
		_, _ = feed.Ask(limited, f.feed, api.SubjectFeed, &kvpb.FeedRequest{After: feed.Wire(feed.End(revision)), MaxBytes: 1})
		polled = time.Now()
	}
}
