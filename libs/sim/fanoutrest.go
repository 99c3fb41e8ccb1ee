package sim

import (
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/api/subject"
)

// rest ends a life of the rules.
func (f *fan) rest() {
	f.w.tell("%s rests", f.name)
	f.w.report.Rests++
	request, held := f.rules.Release(f.now())
	f.life++
	f.current, f.resting, f.open, f.asks, f.room = f.rules.Snapshot(), true, false, false, nil
	f.beat()
	if !held {
		f.begin()
		return
	}
	f.call(true, 500*ms, func(n *node, reply func(any, error)) { f.b.feeds[n].grant(request, reply) }, func(any, error) { f.begin() })
}

// wake begins the next life.
func (f *fan) wake() {
	if f.rules.Idle() {
		f.w.tell("%s wakes", f.name)
		f.live()
	}
}

// findStart asks the store where a holder begins.
func (f *fan) findStart() {
	f.starting = true
	done := func(page *kvpb.FeedResponse, err error) {
		f.starting = false
		if err == errLate {
			f.startTimeout *= 2
		}
		switch {
		case f.rules.Begun():
		case f.rules.Start(page, err):
			f.findStart()
		case f.rules.Begun():
			f.input(f.begin)
		}
	}
	if request := f.rules.StartRequest(); request != nil {
		f.poll(heeding, f.startTimeout, request, done)
	} else {
		f.latest(3, api.Position{}, done)
	}
}

// rouse answers the requests that waited, unless another replica does.
func (f *fan) rouse() {
	if ready, _ := f.rules.Ready(f.current); ready && f.resting {
		pending := f.pending
		f.resting, f.pending = false, nil
		for _, answer := range pending {
			answer()
		}
	}
}

// heeded tells whether the leader knows of anybody who wants a key's events. Now
// and then it has yet to hear of him.
func (b *watching) heeded(key []byte) bool {
	tokens, _ := subject.Event(key)
	return !b.w.chance(5) && slices.ContainsFunc(b.conns, func(c *conn) bool { return c.wants(api.SubjectWatch + tokens) })
}

// quiet has all watchers go away for a while, now and then.
func (b *watching) quiet() {
	b.w.after(b.w.between(2000, 20_000), func() {
		if b.w.ending {
			return
		}
		b.w.tell("all watchers go away")
		back := b.w.between(1000, 10_000)
		for _, c := range b.watchers {
			c.life++
			c.disconnect()
			b.w.after(back+b.w.between(0, 500), func() {
				if b.w.ending && c.record != nil && !c.ended {
					c.begin(c.record)
					return
				}
				c.next()
			})
		}
		b.w.after(back, b.quiet)
	})
}
