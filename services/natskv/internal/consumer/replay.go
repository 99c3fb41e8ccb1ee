package consumer

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

const (
	// retryPause is the time before another read of a store that is unavailable.
	retryPause = 250 * time.Millisecond
	// pageTimeout bounds the read of a page, which may have to visit every key that the consumer's filters match. The timeout is
	// long, because a repeated read would start over, and nats.go waits for a watch as long as its context allows.
	pageTimeout = 30 * time.Second
)

// replay is the state of a consumer that reads from the store. The zero value begins a replay of all
// entries after the consumer's position.
//
// The first read also counts the entries, and fixes the revision of the further reads. For example, the store is at revision 9,
// the bucket has entries with the revisions 3, 5 and 8, and a page has room for two:
//
//	request                      answer                           deliveries
//	after 0, newest, and count   3 and 5; more; revision 9; 3     3 (2 pending), 5 (1 pending)
//	after 5, as of revision 9    8                                8 (0 pending)
//
// The consumer then continues with the recent entries in memory (Window) after revision 9. Clients take a delivery with 0
// pending for the end of the initial values. So the last delivery of the replay must say 0, and no earlier delivery may.
type replay struct {
	// lastOnly selects only the last entry of each key. It can be set only in a consumer's first replay.
	lastOnly bool
	// revision is the revision at which the last page was read. If it is 0, the next read is of the newest state, and counts the
	// entries.
	revision int64
	// left is the number of entries that have not been sent. sendPage corrects the number if the bucket has changed since the
	// entries were counted.
	left int64
}

// page is the result of one read. It counts against pagesMax until releasePage is called.
type page struct {
	entries []*jsapi.Entry
	// more says that the replay has entries after these.
	more bool
}

// acquirePage waits until the consumer may have a page of entries in memory. Waiting senders are served round-robin.
func (c *consumer) acquirePage() error {
	if !c.set.pages.Acquire(c.ctx, c.sender) {
		return context.Cause(c.ctx)
	}
	return nil
}

func (c *consumer) releasePage() { c.set.pages.Release() }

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

// paced reports whether the consumer sends its backlog at the pace of its client's pulls or acknowledgements, which can take
// hours. Such a consumer reads each page from the newest state, because an earlier state has values that were purged since. Any
// other consumer reads all pages of a replay at one revision.
func (c *consumer) paced() bool { return !c.config.Push() || c.config.Acknowledged() }

// readPage reads the entries after the consumer's position: at most limit, if that is positive. Unless it
// fails, the caller must call releasePage.
func (c *consumer) readPage(limit int64) (p page, err error) {
	if err := c.acquirePage(); err != nil {
		return p, err
	}
	limit = max(0, limit)
	if fit := c.entriesBeforeStall(); fit > 0 && (limit == 0 || fit < limit) { // the rest of the page would be read in vain
		limit = fit
	}
	if limit > 0 {
		limit = min(limit, pageBytes) + int64(c.tied) // the page begins with the c.tied entries of the next position that were already sent
	}
	r := c.replay
	c.beginRead()
	ask := &kvpb.BucketEntriesRequest{
		Bucket: c.id.Bucket, LastOnly: r.lastOnly, After: feed.Wire(c.after), Revision: r.revision, Count: r.revision == 0,
		Limit: limit, MaxBytes: pageBytes, KeysOnly: c.config.HeadersOnly, Filters: c.patterns(),
	}
	// Stay at the previous page's revision while c.tied is not 0. c.tied counts entries as of that revision, and could be wrong
	// in a newer state.
	if c.paced() && c.tied == 0 {
		ask.Revision = 0
	}
	if ask.Revision == 0 {
		c.window.Retain()
	}
	var got storedPage
	reply, err := c.set.Store.Do(c.ctx, c.entriesRequest(), ask)
	if err == nil {
		got, err = decodePage(c.id.Bucket, reply.Data)
	}
	if api.KindOf(err) == api.KindOverloaded { // clients retry a watch only after Unavailable
		err = api.Errorf(api.KindUnavailable, "%v", err)
	}
	if err == nil && c.started.Load() && got.bucketID != c.bucketID {
		err = jsapi.StreamNotFound.Errorf("stream not found")
	}
	if err != nil {
		c.releasePage()
		return p, err
	}
	if !c.started.Load() {
		c.bucketID = got.bucketID
	}
	if ask.Revision == 0 {
		r.revision = got.revision
		c.livePull = c.servablePull // the pulls so far were already waiting when any later entry was written
	}
	if ask.Count {
		r.left, c.tied = got.count, 0
		c.mu.Lock()
		c.pending = got.count
		c.mu.Unlock()
	}
	return page{entries: got.entries[min(c.tied, len(got.entries)):], more: got.more}, nil
}

// continueReplay reads one page from the store and sends it. While the store is unavailable, the consumer sends no heartbeats,
// because some clients take a heartbeat for the end of a listing.
func (c *consumer) continueReplay(limit int64) error {
	if c.config.Acknowledged() && !c.replay.lastOnly && c.tied == 0 && c.replay.left <= limit {
		c.replay.revision = 0 // count again, or the last entry would say that none is pending
	}
	p, err := c.readPage(limit)
	kind := api.KindOf(err)
	switch {
	case err == nil:
		defer c.releasePage()
		if c.paced() && c.replay.lastOnly {
			return c.sendInitial(p)
		}
		return c.sendPage(p)
	case kind == api.KindCompacted && c.replay.revision != 0:
		// The replay goes on in the newest state. A key that has changed since has a later position,
		// so it is not missed.
		c.replay.revision = 0
		return nil
	case kind.Retryable():
		wait.Sleep(c.ctx, retryPause)
		return nil
	}
	return err
}

// sendInitial sends a page of the initial values to a consumer that reads each page from the newest state (see consumer.paced).
// The page has the last entry of each key. sendInitial stops before the first entry that was written after the consumer's start.
//
// For example, a consumer starts at revision 9, and key a is then written at 10 and 11. The page has only
// entry 11, but the client must get both. So a replay of all entries takes over after revision 9.
func (c *consumer) sendInitial(p page) error {
	later := slices.IndexFunc(p.entries, func(e *jsapi.Entry) bool { return e.Position.Revision > c.startRevision })
	switch {
	case later == 0:
		c.endReplay(c.startRevision)
		c.replay = &replay{}
		return nil
	case later > 0:
		p = page{entries: p.entries[:later], more: true}
	}
	return c.sendPage(p)
}

// sendPage sends as much of a page as the client takes. The rest is dropped, and read again later.
func (c *consumer) sendPage(p page) error {
	r := c.replay
	if p.more {
		r.left = max(r.left, int64(len(p.entries))+1) // no entry of this page may say that none is pending
	} else {
		r.left = int64(len(p.entries))
	}
	sent, err := c.send(p.entries, r.left)
	r.left -= int64(sent)
	if sent == len(p.entries) && !p.more {
		c.endReplay(r.revision)
	}
	return err
}

// endReplay is called when all entries up to a revision have been read from the store and sent. The consumer then continues with
// the recent entries in memory (Window).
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
