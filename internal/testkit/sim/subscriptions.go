package sim

import (
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// dropSubscriptions silently takes subscriptions of the connection out of effect, as a
// limit or a deny rule behind a leaf node does: events, mostly also tails, sometimes also
// progress. Half of the time they never return, not even when the cluster is healed.
func (c *watcher) dropSubscriptions() {
	k := c.conn
	if k == nil {
		return
	}
	all := k.subjects
	k.subjects = all[min([]int{1, 2, 2, 3}[c.w.rng.IntN(4)], len(all)):]
	c.w.report.Dropped++
	c.w.tell("watch %s keeps only the subscriptions %v", c.record.Name, k.subjects)
	if c.w.chance(50) {
		c.w.after(c.w.between(100, 5000), func() { k.subjects = all })
	}
}

// confirmRegularly confirms the position of the watch while it lives, as the Go client does.
func (c *watcher) confirmRegularly() {
	life, heard := c.life, c.heard
	c.w.after(c.w.between(250, 3000), func() {
		if c.life != life || c.ended {
			return
		}
		c.state.Skipped(c.last)
		if since, ok := c.state.Unconfirmed(c.heard == heard); ok {
			c.confirm(since)
		}
		c.confirmRegularly()
	})
}

// confirm sends one kv.sync with the range of the watch.
func (c *watcher) confirm(since api.Position) {
	life := c.life
	ranges := []*kvpb.SyncRange{{Key: c.record.Key, RangeEnd: c.record.End, Since: position.Wire(since)}}
	c.send(func(f *fan, reply func(func())) {
		f.serve(func(s *fanout.Snapshot) {
			a := s.Confirm(ranges)
			reply(func() {
				if c.life != life || c.ended {
					return
				}
				through := api.Position{Revision: a.Published.Revision, Sub: a.Published.Sub}
				if c.state.Confirm(watchstate.Confirmation{Since: since, Through: through, Changed: len(a.Changed) > 0}) {
					c.w.report.Missed++
				}
				c.moved()
			})
		})
	})
}
