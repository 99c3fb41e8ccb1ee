package follow

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/largepage"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
)

const (
	// batchPause is the pause after a page while nobody waits for events. Few, large pages cost the leader less.
	batchPause = 500 * time.Millisecond
	// wantedFor is how long there are no such pauses after a call of Hurry.
	wantedFor = 3 * time.Second
	// skipRevisions is how many revisions during one pause are too many to read while nobody waits for them.
	skipRevisions = 100
)

// errPause makes Run pause.
var errPause = errors.New("nobody waits for events")

// pause waits before the next page. While the store is busy and nobody watches it, it moves the log forward instead of reading
// the events. That loses none: as after a start, streams and requests get earlier events from the nodes.
func (f *Reader) pause(ctx context.Context) {
	for {
		select {
		case <-time.After(batchPause):
			if f.skip(ctx) {
				continue
			}
		case <-f.hurried:
		case <-ctx.Done():
		}
		return
	}
}

// SawSubscribers says that a node has subscribers, whichever fan-out serves them. They may come here, and after a compaction
// only a log without gaps can confirm that their keys have not changed.
func (f *Reader) SawSubscribers() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.subscribersAt = time.Now()
}

// unwatched reports whether the nodes have polled for wantedFor without subscribers. Their silence does not count.
func (f *Reader) unwatched() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.leaderAt.Sub(f.subscribersAt) > wantedFor
}

// skip begins a new log at the end of the store if that is far ahead or the next event is large, and reports whether it has.
func (f *Reader) skip(ctx context.Context) bool {
	if !f.unwatched() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, batchPause)
	defer cancel()
	s, _ := f.Latest()
	request := &kvpb.FeedRequest{After: position.Wire(s.Through()), MaxBytes: 1}
	page, err := feed.Ask(ctx, f.named(f.Nodes.With(largepage.Header)), feed.SubjectLeader, request)
	if err != nil || page.Revision < s.Through().Revision+skipRevisions && !largepage.Withheld(page) || !f.unwatched() {
		return false
	}
	f.skipTo(page)
	return true
}

func (f *Reader) skipTo(page *kvpb.FeedResponse) {
	f.startAfter(page)
	f.Log.Debug("skipped events that nobody waits for", "revision", page.Revision)
}

func (f *Reader) wasPaused() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.paused
}

func (f *Reader) catchUp(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	select {
	case f.catchingUp <- struct{}{}:
		defer func() { <-f.catchingUp }()
	case <-limited.Done():
		return limited.Err()
	}
	if !f.wasPaused() {
		return nil
	}
	page, err := f.peek(ctx)
	if err != nil {
		return err
	}
	f.update(page, func() {})
	wait.Until(limited, func() bool { // a longer delay is not that of the pause
		s, _ := f.Latest()
		return !position.End(page.Revision).After(s.Through())
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.paused = false
	return nil
}
