package follow

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// errPause makes Reader.Run pause reading events.
var errPause = errors.New("nobody waits for events")

// take adds a page of the feed to the log.
func (f *Reader) take(page *kvpb.FeedResponse) error {
	pause := false
	f.update(page, func() {
		f.log.Add(page)
		pause = f.demand.PausesAfter(page, f.now())
		if pause {
			f.freshness.Doubt(f.now())
		}
	})
	if !pause {
		return nil
	}
	if longpoll.Withheld(page) {
		f.skipTo(page)
	}
	return errPause
}

// pause waits for fanout.Pause before the next page of events is read, or until Hurry is called. It pauses again for as long as
// no watcher needs the new events and they can be skipped: see fanout.Demand.
func (f *Reader) pause(ctx context.Context) {
	for {
		select {
		case <-time.After(time.Duration(fanout.Pause)):
			if f.skip(ctx) {
				continue
			}
		case <-f.hurried:
		case <-ctx.Done():
		}
		return
	}
}

// skip discards the in-memory event log and begins a new one at the store's current revision, if fanout.Demand says that nobody
// needs the events in between. It reports whether it did.
func (f *Reader) skip(ctx context.Context) bool {
	if !f.holds((*fanout.Demand).Unwatched) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(fanout.Pause))
	defer cancel()
	s, _ := f.Latest()
	request := &kvpb.FeedRequest{After: position.Wire(s.Through()), MaxBytes: 1}
	page, err := feed.Ask(ctx, f.named(f.Nodes.With(longpoll.HeaderWithhold)), feed.SubjectLeader, request)
	skips := err == nil && f.holds(func(d *fanout.Demand, now fanout.Instant) bool { return d.Skips(s.Through(), page, now) })
	if skips {
		f.skipTo(page)
	}
	return skips
}

func (f *Reader) skipTo(page *kvpb.FeedResponse) {
	f.startAfter(page)
	f.Log.Debug("skipped events that nobody waits for", "revision", page.Revision)
}
