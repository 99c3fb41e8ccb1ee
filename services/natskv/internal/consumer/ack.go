package consumer

import (
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

// Ack processes an acknowledgement that a client of the given account has sent, and reports whether the acknowledged consumer
// exists.
func (s *Set) Ack(account string, a jsapi.Ack) bool {
	c := s.find(ID{account, a.Bucket, a.Consumer})
	if c == nil || c.incarnation != a.Incarnation {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.activeAt = time.Now()
	c.unacked.apply(a, c.activeAt)
	c.woken.Notify()
	return true
}

// replySubject returns the reply subject of the next delivery. The client parses it for the entry's revision and for the counts
// of deliveries and pending entries. again is nil for an entry's first delivery. c.mu is locked.
func (c *consumer) replySubject(e *jsapi.Entry, again *delivery, pending int64) []byte {
	sequence := c.sent.Consumer + 1
	if !c.config.Acknowledged() {
		return e.AppendAck(c.replyBuffer[:0], c.id.Bucket, c.id.Name, sequence, pending)
	}
	d, count := jsapi.Delivery{Bucket: c.id.Bucket, Consumer: c.id.Name, Incarnation: c.incarnation, First: sequence}, int64(1)
	if again != nil {
		d.First, count = again.first, again.count+1
	}
	return d.Append(append(c.replyBuffer[:0], c.set.AckPrefix...), e, count, sequence, pending)
}

// overdue returns the next entry to deliver again, or nil.
func (c *consumer) overdue() *delivery {
	if !c.config.Acknowledged() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unacked.next(time.Now())
}

// redeliver sends an unacknowledged entry again, after it has read its value from the store. As in JetStream,
// an entry whose value the bucket no longer has is dropped instead.
func (c *consumer) redeliver(d *delivery) error {
	e := d.Entry
	c.beginRead()
	if e.ValueBytes > 0 && !c.config.HeadersOnly {
		if err := c.acquirePage(); err != nil {
			return err
		}
		defer c.releasePage()
		stored, err := c.reread(&e)
		switch {
		case api.KindOf(err).Retryable():
			wait.Sleep(c.ctx, retryPause)
			return nil
		case err != nil:
			return err
		case stored == nil:
			c.mu.Lock()
			defer c.mu.Unlock()
			c.unacked.drop(d.first)
			return nil
		}
		e.Value = stored.GetEvent().GetKv().GetValue()
	}
	if err := c.checkAccess(); err != nil {
		return err
	}
	c.set.Route.AwaitRoom()
	sent, err := c.sendOne(outgoing{Entry: &e, again: d})
	if sent {
		c.set.Stats.Delivered.Add(1)
	}
	return err
}

// reread returns an entry from the store, or nil if it is gone.
func (c *consumer) reread(e *jsapi.Entry) (*kvpb.BucketEntry, error) {
	_, key, _ := keymap.Split(e.Subject)
	stored, _ := keymap.Key(c.id.Bucket, key) // the subject was made from a stored key
	var got kvpb.BucketGetResponse
	ask := &kvpb.BucketGetRequest{Bucket: c.id.Bucket, Key: stored, Revision: e.Position.Revision}
	err := c.set.Store.Call(c.ctx, backend.Request{Principal: c.principal, Subject: api.SubjectBucketGet}, ask, &got)
	if err != nil || got.Entry == nil || c.positionOf(got.Entry) == e.Position {
		return got.Entry, err
	}
	// A transaction has changed the key more than once, and a get finds only the first change.
	var page kvpb.BucketEntriesResponse
	next := &kvpb.BucketEntriesRequest{Bucket: c.id.Bucket, Filters: c.patterns(), After: feed.Wire(before(e.Position)), Limit: 1}
	err = c.set.Store.Call(c.ctx, c.entriesRequest(), next, &page)
	if err != nil || len(page.Entries) == 0 || c.positionOf(page.Entries[0]) != e.Position {
		return nil, err
	}
	return page.Entries[0], nil
}

func (c *consumer) positionOf(stored *kvpb.BucketEntry) api.Position {
	return jsapi.EntryOf(c.id.Bucket, stored.Event).Position
}
