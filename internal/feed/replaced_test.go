package feed_test

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Pages that would continue the position are not handed out if they are of another store.
func TestReplacedStore(t *testing.T) {
	of := func(uid string, revision int64) *kvpb.FeedResponse {
		p := page(at(revision, 0))
		p.ClusterUid = uid
		return p
	}
	for name, last := range map[string]string{"another UID": "b", "no UID for good": ""} {
		t.Run(name, func(t *testing.T) {
			nc, pages := connect(t), 0
			// The store gets its UID in an upgrade, and a node that lags does not know it.
			script(t, nc, feed.SubjectLeader, of("", 2), of("a", 3), of("", 4), of("a", 4), of(last, 5))
			only := feed.Subjects{First: feed.SubjectLeader, Second: feed.SubjectLeader}
			err := feed.NewFollower(nc, only, api.End(1), nil).Follow(t.Context(), func(*kvpb.FeedResponse) error {
				pages++
				return nil
			})
			if !errors.Is(err, feed.ErrReplaced) || api.KindOf(err) != api.KindCompacted || pages != 3 {
				t.Errorf("%v after %d pages, want 3", err, pages)
			}
		})
	}
}
