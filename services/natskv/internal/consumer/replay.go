package consumer

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

// earlierFilterLimit is part of the error with which earlier releases refuse many filters. Such a
// node may answer while this one cannot.
const earlierFilterLimit = "filters, more than 256"

// pageTimeout bounds the read of a page, which may have to visit every key of its filters. A repeated
// read would start over, and nats.go waits for the start of a watch as long as its context allows.
const pageTimeout = 30 * time.Second

// catchUpTimeout is below the 5 s for which clients wait by default.
const catchUpTimeout = 3 * time.Second

// replay is the progress of reading entries from the store.
type replay struct {
	lastOnly bool
	revision int64 // as of which the last page was read; 0 before the first page, which is counted
	left     int64 // entries that have not been sent
}

// page is a part of a replay. It takes one of the set's places until it is released.
type page struct {
	entries []*jsapi.Entry
	more    bool
}

// startPosition returns the position after which a consumer starts. A client resumes at its last
// revision plus one, and may have seen only a part of that revision. So that is read again,
// also for a single key, which one transaction can both put and delete.
func (c *consumer) startPosition() api.Position {
	switch start := c.config.StartSequence; {
	case c.config.DeliverPolicy == jsapi.DeliverNew:
		return api.End(math.MaxInt64)
	case start <= 1:
		return api.Position{}
	default:
		return feed.End(start - 2)
	}
}

// skipSeen drops the first change of the revision before the start: the client has seen it, or a
// later one. So a revision with one change is not repeated.
func (c *consumer) skipSeen(p *page) {
	entries := p.entries
	if len(entries) == 0 || entries[0].Position.Revision != c.config.StartSequence-1 {
		return
	}
	first := entries[0].Position
	shared := len(entries) > 1 && entries[1].Position == first
	if !shared && c.isFirstChange(first) {
		c.after, p.entries = first, entries[1:]
		c.replay.left--
	}
}

// isFirstChange reports whether a position is known to be the first one of its revision that concerns
// the consumer. The bucket's entries cannot prove that, because its history limit may have removed an
// earlier change. For a single key this node's feed decides. If the revision is compacted or not yet
// applied here, the entry is sent again, which is safe.
func (c *consumer) isFirstChange(position api.Position) bool {
	if position.Sub == 0 {
		return true
	}
	if len(c.filters) != 1 || !c.filters[0].Single() {
		return false
	}
	key, _ := c.filters[0].Range()
	request := backend.Request{Principal: c.principal, Sender: c.sender, Reply: c.reply, Subject: api.SubjectFeed}
	ask := &kvpb.FeedRequest{Key: key, After: feed.Wire(feed.End(position.Revision - 1)), MaxBytes: 1}
	var history kvpb.FeedResponse
	if err := c.set.Store.Call(c.ctx, request, ask, &history); err != nil || len(history.Events) == 0 {
		return false
	}
	return jsapi.EntryOf(c.id.Bucket, history.Events[0]).Position == position
}

// start reads the first page, which also checks the bucket and the permissions.
func (c *consumer) start(created func(*jsapi.ConsumerInfo, error)) error {
	c.after, c.replay = c.startPosition(), &replay{lastOnly: c.config.DeliverPolicy == jsapi.DeliverLastPerSubject}
	c.series, c.inSeries = c.cursorKey()
	if c.inSeries {
		var found bool
		c.cursor, found = c.set.cursors.resume(c.series, time.Now())
		if found {
			c.after = c.cursor.from.after
		}
	}
	limit := int64(-1)
	if !c.config.Push() {
		limit = 1 // no pull waits yet
	}
	p, err := c.read(limit)
	if err != nil {
		return err
	}
	if c.config.DeliverPolicy == jsapi.DeliverNew {
		c.release() // the page is empty
		if err := c.awaitCatchUp(); err != nil {
			return err
		}
	} else {
		defer c.release()
	}
	if seen := c.config.StartSequence - 1; seen > c.replay.revision || c.set.Node.Lost(seen) {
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
		if err := c.fits(e); err != nil {
			return err
		}
	}
	c.since = c.replay.revision
	c.mu.Lock()
	c.sent.Stream, c.active = max(0, c.config.StartSequence-1), time.Now()
	if c.config.DeliverPolicy == jsapi.DeliverNew {
		c.after, c.sent.Stream = api.End(c.since), c.since
	}
	c.lastSent, c.pending = c.active, c.replay.left
	c.progress = progress{after: c.after, tied: c.tied, lastOnly: c.replay.lastOnly}
	c.started.Store(true)
	close(c.starting)
	created(c.info(), nil)
	c.mu.Unlock()
	return c.sendPage(p)
}

// awaitCatchUp waits until this node has applied the revision of the first page. A lagging node sends
// no heartbeats, and nats.go then replaces an updates-only watch with one that starts at the first entry.
func (c *consumer) awaitCatchUp() error {
	ctx, cancel := context.WithDeadline(c.ctx, c.created.Add(catchUpTimeout))
	defer cancel()
	if !wait.Poll(ctx, retryPause, func() bool {
		_, applied := c.set.Node.BucketID(c.id.Bucket)
		return applied >= c.replay.revision
	}) {
		return jsapi.Unavailable.Errorf("this node is catching up: try again, or use another node")
	}
	return nil
}

// acquire waits for one of the set's places for pages.
func (c *consumer) acquire() error {
	if !c.set.pages.Acquire(c.ctx, c.sender) {
		return context.Cause(c.ctx)
	}
	return nil
}

func (c *consumer) release() { c.set.pages.Release() }

func (c *consumer) entriesRequest() backend.Request {
	return backend.Request{Principal: c.principal, Sender: c.sender, Reply: c.reply, Subject: api.SubjectBucketEntries, Timeout: pageTimeout}
}

// patterns returns the filters as the store takes them.
func (c *consumer) patterns() (all [][]byte) {
	for _, f := range c.filters {
		all = append(all, []byte(f.Pattern))
	}
	return all
}

// paced reports whether the consumer sends its backlog at the pace of pulls or acknowledgements, which
// can take hours. It reads each page from the newest state, because an earlier one has the values that
// were purged since. Any other consumer reads all pages of a replay at one revision.
func (c *consumer) paced() bool { return !c.config.Push() || c.config.Acknowledged() }

// read gets the next page, of up to limit entries if that is positive.
func (c *consumer) read(limit int64) (p page, err error) {
	if err := c.acquire(); err != nil {
		return p, err
	}
	limit = max(0, limit)
	if limit > 0 {
		limit = min(limit, pageBytes) + int64(c.tied)
	}
	r := c.replay
	c.beginRead()
	ask := &kvpb.BucketEntriesRequest{
		Bucket: c.id.Bucket, LastOnly: r.lastOnly, After: feed.Wire(c.after), Revision: r.revision, Count: r.revision == 0,
		Limit: limit, MaxBytes: pageBytes, KeysOnly: c.config.HeadersOnly, Filters: c.patterns(),
	}
	if c.paced() && c.tied == 0 { // c.tied counts entries of the earlier state
		ask.Revision = 0
	}
	var got kvpb.BucketEntriesResponse
	err = c.set.Store.Call(c.ctx, c.entriesRequest(), ask, &got)
	if api.KindOf(err) == api.KindOverloaded { // clients retry a watch only after Unavailable
		err = api.Errorf(api.KindUnavailable, "%v", err)
	}
	if api.KindOf(err) == api.KindTooLarge && strings.Contains(err.Error(), earlierFilterLimit) {
		err = api.Errorf(api.KindUnavailable, "a node of an earlier release has answered: %v", err)
	}
	if err == nil && c.started.Load() && got.BucketId != c.bucketID {
		err = jsapi.StreamNotFound.Errorf("stream not found")
	}
	if err != nil {
		c.release()
		return p, err
	}
	if !c.started.Load() {
		c.bucketID = got.BucketId
	}
	if ask.Revision == 0 {
		r.revision, c.live = got.Revision, c.servable
	}
	if ask.Count {
		r.left, c.tied = got.Count, 0
		c.mu.Lock()
		c.pending = got.Count
		c.mu.Unlock()
	}
	for _, stored := range got.Entries[min(c.tied, len(got.Entries)):] {
		e := jsapi.EntryOf(c.id.Bucket, stored.Event)
		e.ValueBytes = stored.ValueBytes
		p.entries = append(p.entries, &e)
	}
	p.more = got.More
	return p, nil
}

// continueReplay reads and sends one page. While the store is unavailable it sends no heartbeats,
// which some clients take for the end of a listing.
func (c *consumer) continueReplay(limit int64) error {
	if c.config.Acknowledged() && !c.replay.lastOnly && c.tied == 0 && c.replay.left <= limit {
		c.replay.revision = 0 // count again, or the last entry would say that none is pending
	}
	p, err := c.read(limit)
	switch kind := api.KindOf(err); {
	case err == nil:
		defer c.release()
		if c.paced() && c.replay.lastOnly {
			return c.sendInitial(p)
		}
		return c.sendPage(p)
	case kind == api.KindCompacted && c.replay.revision != 0:
		c.replay.revision = 0 // what has changed since then comes later in the order
		return nil
	case kind.Retryable():
		wait.Sleep(c.ctx, retryPause)
		return nil
	}
	return err
}

// sendInitial sends a page that has the last entry of each key in the newest state. The client must
// get every entry that was written after the consumer's start, so another replay takes over there.
func (c *consumer) sendInitial(p page) error {
	later := slices.IndexFunc(p.entries, func(e *jsapi.Entry) bool { return e.Position.Revision > c.since })
	switch {
	case later == 0:
		c.endReplay(c.since)
		c.replay = &replay{}
		return nil
	case later > 0:
		p = page{entries: p.entries[:later], more: true}
	}
	return c.sendPage(p)
}

// sendPage sends what the client takes. The rest is read again later.
func (c *consumer) sendPage(p page) error {
	r := c.replay
	r.left = max(r.left, int64(len(p.entries))+1)
	if !p.more { // clients stop at a pending count of 0
		r.left = int64(len(p.entries))
	}
	sent, err := c.send(p.entries, r.left)
	r.left -= int64(sent)
	if sent == len(p.entries) && !p.more {
		c.endReplay(r.revision)
	}
	return err
}

// endReplay is called when the replay has sent all entries up to a revision.
func (c *consumer) endReplay(revision int64) {
	end := api.End(revision)
	if end.After(c.after) {
		c.after = end
	}
	c.replay, c.tied = nil, 0
	c.listed.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.progress = progress{after: c.after, entries: c.progress.entries}
}
