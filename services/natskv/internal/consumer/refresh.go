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
)

// A bucket removes entries without telling its consumers: by its history limit, a purge or an expiry. So wherever a client could
// notice a removal, the consumer asks the store which entries still exist.

const (
	// recheckEvery is how often a consumer that has reached max_ack_pending checks whether its
	// unacknowledged entries still exist.
	recheckEvery = 500 * time.Millisecond
	// recheckIdleEvery replaces recheckEvery while the store's revision does not change. The checks must continue then, because a
	// purge of a key's older entries creates no revision.
	recheckIdleEvery = 5 * time.Second
	// infoLeaderWait is how long a request for a consumer's info waits for a leader. It is enough for
	// an election, and below the 2 s after which Java's client gives up.
	infoLeaderWait = time.Second
)

// progress is a copy of a consumer's position that other goroutines may read under the consumer's mutex.
type progress struct {
	// after and tied are copies of consumer.after and consumer.tied.
	after api.Position
	tied  int
	// lastOnly is set while the consumer sends only the last entry of each key.
	lastOnly bool
	// entries counts the entries that were sent, without redeliveries.
	entries int64
}

// advance records the first delivery of an entry. tied says that the next one has the same position.
func (p *progress) advance(sent api.Position, tied bool) {
	p.entries++
	if tied {
		p.tied++
	} else {
		p.after, p.tied = sent, 0
	}
}

// recheck says when a consumer last looked for removed entries. The consumer's goroutine owns it.
type recheck struct {
	at       time.Time
	revision int64 // the revision that the node had applied at that check
	pulls    int   // the number of pulls that had arrived before that check
}

// readWithoutValues reads entries of the consumer's filters without their values.
func (c *consumer) readWithoutValues(ask *kvpb.BucketEntriesRequest) (*kvpb.BucketEntriesResponse, error) {
	if err := c.acquirePage(); err != nil {
		return nil, err
	}
	defer c.releasePage()
	ask.Bucket, ask.Filters, ask.KeysOnly, ask.MaxBytes = c.id.Bucket, c.patterns(), true, pageBytes
	var got kvpb.BucketEntriesResponse
	return &got, c.set.Store.Call(c.ctx, c.entriesRequest(), ask, &got)
}

// countPending asks the store how many entries have not been sent. The consumer continues to send meanwhile, so the result is a
// function that subtracts the later deliveries. That function must be called with c.mu locked. For example, if the store counts
// 10 entries, and 3 have been sent since the request, the function returns 7.
func (c *consumer) countPending() (pending func() int64, err error) {
	c.mu.Lock()
	from := c.progress
	c.mu.Unlock()
	got, err := c.readWithoutValues(&kvpb.BucketEntriesRequest{After: feed.Wire(from.after), LastOnly: from.lastOnly, Count: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	return func() int64 { return max(0, got.Count-int64(from.tied)-(c.progress.entries-from.entries)) }, nil
}

// dropRemoved forgets the unacknowledged entries that the bucket no longer has, as JetStream does.
//
// For example, the entries with the revisions 3, 5 and 90 are unacknowledged. The first read asks for three entries from 3 on,
// and gets 3, 4 and 6. So 5 is dropped, and 90 is still unchecked. The second read asks for one entry from 90 on.
func (c *consumer) dropRemoved() error {
	c.mu.Lock()
	unchecked := slices.Clone(c.unacked.all) // in the order of their positions
	c.mu.Unlock()
	for len(unchecked) > 0 {
		// Each page starts at the first unchecked entry, and so skips acknowledged ones.
		got, err := c.readWithoutValues(&kvpb.BucketEntriesRequest{After: feed.Wire(before(unchecked[0].Position)), Limit: int64(len(unchecked))})
		if err != nil {
			return err
		}
		exists := map[api.Position]bool{}
		var last api.Position
		for _, stored := range got.Entries {
			last = c.positionOf(stored)
			exists[last] = true
		}
		c.mu.Lock()
		for len(unchecked) > 0 && (!got.More || !unchecked[0].Position.After(last)) {
			if !exists[unchecked[0].Position] {
				c.unacked.drop(unchecked[0].first)
			}
			unchecked = unchecked[1:]
		}
		c.mu.Unlock()
	}
	return nil
}

// before returns the position that precedes p.
func before(p api.Position) api.Position {
	if p.Sub == 0 {
		return feed.End(p.Revision - 1)
	}
	return api.Position{Revision: p.Revision, Sub: p.Sub - 1}
}

// startRecheck reports whether it is time to check for unacknowledged entries that the bucket has removed. If so, it records the
// check in c.recheck. A pull with no_wait cannot wait for the next regular check, so it triggers a check at once.
func (c *consumer) startRecheck() bool {
	_, revision := c.set.Node.BucketID(c.id.Bucket)
	every := recheckEvery
	if revision == c.recheck.revision {
		every = recheckIdleEvery
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	urgent := slices.ContainsFunc(c.pulls, func(p *pull) bool { return p.NoWait && p.number > c.recheck.pulls })
	if !urgent && time.Since(c.recheck.at) < every {
		return false
	}
	c.recheck = recheck{at: time.Now(), revision: revision, pulls: c.pullsSeen}
	return true
}

// makeRoom is called while a client waits for entries that max_ack_pending keeps back. If a check is due, it
// drops the unacknowledged entries that no longer exist. It reports whether there is room now.
func (c *consumer) makeRoom() (bool, error) {
	if !c.startRecheck() {
		return false, nil
	}
	err := c.dropRemoved()
	if api.KindOf(err).Retryable() {
		return false, nil
	}
	_, room := c.credit()
	if room != 0 && c.replay == nil { // the recent entries in memory may include more that were removed
		c.replay = &replay{}
	}
	return room != 0, err
}

// awaitLeader fails if this node does not follow a leader within infoLeaderWait.
func (c *consumer) awaitLeader() error {
	ctx, cancel := context.WithTimeout(c.ctx, infoLeaderWait)
	defer cancel()
	if !wait.Poll(ctx, infoLeaderWait/20, c.set.Node.Current) {
		return ctx.Err()
	}
	return nil
}

// currentInfo calls reply with the state of the consumer, after asking the store for the counts of pending and unacknowledged
// entries. If the store does not answer, the last known counts are used. c.mu is locked during reply.
func (c *consumer) currentInfo(reply func(*jsapi.ConsumerInfo)) {
	var pending func() int64
	err := c.awaitLeader()
	if err == nil {
		pending, err = c.countPending()
	}
	if err == nil {
		_ = c.dropRemoved() // after a failure, removed entries still count as unacknowledged
		c.woken.Notify()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	info := c.info()
	if err == nil {
		info.Pending = pending()
	}
	reply(info)
}
