package consumer

import (
	"context"
	"errors"
	"log/slog"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var errUnwatched = errors.New("nobody watches")

// Follow fills the Window with recent changes from a node's event feed while there are subscriptions. It returns nil when ctx
// ends, and an error if the feed cannot be continued.
func (w *Window) Follow(ctx context.Context, node feed.Conn, log *slog.Logger) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.wanted:
		}
		if err := w.follow(ctx, node, log); err != errUnwatched && ctx.Err() == nil {
			return err
		}
	}
}

func (w *Window) follow(ctx context.Context, node feed.Conn, log *slog.Logger) error {
	w.mu.Lock()
	follower := feed.NewFollower(node, feed.Subjects{First: api.SubjectFeed, Second: api.SubjectFeed}, w.through, log)
	w.mu.Unlock()
	for {
		err := follower.Follow(ctx, func(page *kvpb.FeedResponse) error {
			if !w.add(page.Events, feed.Position(page.Through)) {
				return errUnwatched
			}
			return nil
		})
		if api.KindOf(err) != api.KindCompacted {
			return err
		}
		newest := api.End(w.revision())
		w.skipTo(newest)
		follower.Restart(newest)
	}
}
