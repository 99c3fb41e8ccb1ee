package sim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// beginNow has a watch from now on begin as in the Go client, by a linearizable read.
func (c *watcher) beginNow() {
	life := c.life
	c.w.after(c.w.between(0, 20), func() {
		revision := c.b.top()
		c.w.after(c.w.between(0, 100), func() {
			if c.life == life {
				c.state.Begin(revision)
				c.bookmark(nil)
				c.moved()
			}
		})
	})
}

// askTogether asks with kv.sync, among the ranges of other watches that might share the
// connection. If the reply has no answer for it, or does not come, it asks kv.history.
func (c *watcher) askTogether(q watchstate.Question) {
	var ranges []*kvpb.SyncRange
	for range c.w.rng.IntN(4) {
		other, since := watched[c.w.rng.IntN(len(watched))], api.End(max(q.Since.Revision-c.w.rng.Int64N(10), 0))
		ranges = append(ranges, &kvpb.SyncRange{Key: []byte(other.key), RangeEnd: []byte(other.end), Since: position.Wire(since)})
	}
	own := c.w.rng.IntN(len(ranges) + 1)
	ranges = slices.Insert(ranges, own, &kvpb.SyncRange{Key: c.record.Key, RangeEnd: c.record.End, Since: position.Wire(*q.Since)})
	over, life := false, c.life
	done := func(a *watchstate.Answer) {
		if over || c.life != life {
			return
		}
		over = true
		if a == nil {
			c.ask(q, c.w.now+askMillis*ms)
			return
		}
		c.w.report.CaughtUp++
		c.answered(q, a, nil)
	}
	c.w.after(answerMillis*ms, func() { done(nil) })
	c.send(func(f *fan, reply func(func())) {
		f.serve(func(s *fanout.Snapshot) {
			f.backfill(s.Backfill(ranges), func() {
				if a := s.CatchUp(ranges, nil, historyBytes); f.speaks() {
					reply(func() { done(watchstate.Split(ranges, a)[own]) })
				}
			})
		})
	})
}

// backfill runs b, if there is one, until it is done or fails.
func (f *fan) backfill(b *fanout.Backfill, then func()) {
	if b == nil {
		then()
		return
	}
	request := b.Request()
	request.MaxBytes = historyBytes
	f.poll(anyNode, 2000*ms, request, func(page *kvpb.FeedResponse, err error) {
		done := false
		if err == nil {
			done, err = b.Add(page)
		}
		if done {
			f.w.report.Backfills++
		}
		if done || err != nil {
			b = nil
		}
		f.backfill(b, then)
	})
}
