package consumer

import (
	"context"
	"math"
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

// feedWaitMillis is how long isFirstChange waits for a revision. A node answers a write before it adds the events to its feed.
const feedWaitMillis = 1000

// startPosition returns the position after which a consumer starts.
//
// A client that has seen revision 7 resumes with a start sequence of 8. But the client cannot know whether it has seen all
// entries of revision 7. So the consumer starts after revision 6, and skipSeen drops the first entry of revision 7. Even a watch
// of a single key needs this, because one transaction can both put and delete the key.
func (c *consumer) startPosition() api.Position {
	start := c.config.StartSequence
	switch {
	case c.config.DeliverPolicy == jsapi.DeliverNew:
		return api.End(math.MaxInt64)
	case start <= 1:
		return api.Position{}
	default:
		return feed.End(start - 2)
	}
}

// skipSeen drops the consumer's first entry in the revision before the start sequence, unless another entry has the same
// position. The client has certainly seen that first entry, because it has seen some entry of that revision. So a revision with a
// single change is never repeated.
func (c *consumer) skipSeen(p *page) {
	entries := p.entries
	if len(entries) == 0 || entries[0].Position.Revision != c.config.StartSequence-1 {
		return
	}
	first := entries[0].Position
	tied := len(entries) > 1 && entries[1].Position == first
	if !tied && c.isFirstChange(first) {
		c.after, p.entries = first, entries[1:]
		c.replay.left--
	}
}

// isFirstChange reports whether a position is known to be the first in its revision that matches the consumer's filters. The
// bucket's entries cannot prove that, because the bucket's history limit may have removed an earlier change. For a consumer of a
// single key, this node's event feed is consulted. If the revision is compacted or this node lags, the result is false and
// the entry is sent again, which is safe.
func (c *consumer) isFirstChange(position api.Position) bool {
	if position.Sub == 0 {
		return true
	}
	if len(c.filters) != 1 || !c.filters[0].Single() {
		return false
	}
	key, _ := c.filters[0].Range()
	request := backend.Request{Principal: c.principal, Sender: c.sender, Reply: c.reply, Subject: api.SubjectFeed}
	ask := &kvpb.FeedRequest{Key: key, After: feed.Wire(feed.End(position.Revision - 1)), MaxBytes: 1, WaitMillis: feedWaitMillis}
	var history kvpb.FeedResponse
	if err := c.set.Store.Call(c.ctx, request, ask, &history); err != nil || len(history.Events) == 0 {
		return false
	}
	return jsapi.EntryOf(c.id.Bucket, history.Events[0]).Position == position
}

// start reads the consumer's first page of entries, answers the request by calling created, and sends the page. Reading the page
// also checks the bucket and the permissions. If start fails before c.started is set, it has not called created.
func (c *consumer) start(created func(*jsapi.ConsumerInfo, error)) error {
	c.after = c.startPosition()
	c.replay = &replay{lastOnly: c.config.DeliverPolicy == jsapi.DeliverLastPerSubject}
	c.series, c.inSeries = c.cursorKey()
	if c.inSeries {
		var found bool
		c.cursor, found = c.set.cursors.resume(c.series, time.Now())
		if found {
			c.after = c.cursor.from.after
		}
	}
	limit := int64(unlimited)
	if !c.config.Push() {
		limit = 1 // no pull is waiting yet, so the read is mainly for its checks and its count
	}
	p, err := c.readPage(limit)
	if err != nil {
		return err
	}
	if c.config.DeliverPolicy == jsapi.DeliverNew {
		c.releasePage() // the page is empty, and others need not wait while this node catches up
		if err := c.awaitCatchUp(); err != nil {
			return err
		}
	} else {
		defer c.releasePage()
	}
	seen := c.config.StartSequence - 1
	if seen > c.replay.revision || c.set.Node.Lost(seen) {
		err := jsapi.ConsumerInvalid.Errorf("this store never had revision %d, so it was set up anew or restored: start a new watch", seen)
		c.set.recordFailure(c.sender, failureKey{c.identity, c.config.StartSequence}, err)
		return err
	}
	c.skipTied(&p)
	if c.tied == 0 {
		c.skipSeen(&p)
		c.cursor.from = offset{after: c.after}
	}
	for _, e := range p.entries {
		if err := c.checkSize(e); err != nil {
			return err
		}
	}
	c.startRevision = c.replay.revision
	c.mu.Lock()
	c.sent.Stream, c.activeAt = max(0, c.config.StartSequence-1), time.Now()
	if c.config.DeliverPolicy == jsapi.DeliverNew {
		c.after, c.sent.Stream = api.End(c.startRevision), c.startRevision
	}
	c.lastSent, c.pending = c.activeAt, c.replay.left
	c.progress = progress{after: c.after, tied: c.tied, lastOnly: c.replay.lastOnly}
	c.started.Store(true)
	close(c.starting)
	created(c.info(), nil)
	c.mu.Unlock()
	return c.sendPage(p)
}

// awaitCatchUp waits until this node has applied the revision at which the consumer's first page was read. A lagging node sends
// no heartbeats, and nats.go would then replace an updates-only watch with a watch that starts at the first entry.
func (c *consumer) awaitCatchUp() error {
	ctx, cancel := context.WithTimeout(c.ctx, 2*c.set.Timing.LeaderWait())
	defer cancel()
	if !wait.Poll(ctx, retryPause, func() bool {
		_, applied := c.set.Node.BucketID(c.id.Bucket)
		return applied >= c.replay.revision
	}) {
		return jsapi.Unavailable.Errorf("this node is catching up: try again, or use another node")
	}
	return nil
}
