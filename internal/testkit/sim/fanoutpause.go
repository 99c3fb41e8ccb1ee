package sim

import (
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// This file performs the decisions of fanout.Demand and fanout.Freshness, as services/watch/internal/follow does.

// pause waits before the next page, and for as long as the fan-out skips events.
func (p *streamer) pause() {
	f := p.f
	p.freshness.Doubt(f.now())
	p.pauses++
	pause := p.pauses
	var wait func()
	decide := func(page *kvpb.FeedResponse, err error) {
		switch {
		case p.pauses != pause:
		case err == nil && p.demand.Skips(f.current.Through(), page, f.now()):
			p.beginLog(page)
			wait()
		default:
			p.endPause()
		}
	}
	wait = func() {
		f.later(int64(fanout.Pause), func() {
			if p.pauses == pause {
				f.poll(leader, int64(fanout.Pause), &kvpb.FeedRequest{After: position.Wire(f.current.Through()), MaxBytes: 1}, decide)
			}
		})
	}
	wait()
}

func (p *streamer) endPause() {
	if p.pauses%2 == 1 {
		p.pauses++
		p.f.follow()
	}
}

func (p *streamer) hurry() {
	p.demand.Hurry(p.f.now())
	p.endPause()
}

// compare ends a pause, and tells done whether the log is a part of the store's history. If that was replaced, the fan-out starts anew.
func (p *streamer) compare(done func(current bool)) {
	f := p.f
	p.hurry()
	if !p.freshness.InDoubt() {
		done(true)
		return
	}
	p.comparing = append(p.comparing, done)
	if len(p.comparing) > 1 {
		return
	}
	began, own := f.now(), f.current.Through().Revision
	end := func(current bool) {
		if current {
			p.freshness.Compared(began)
		}
		waiting := p.comparing
		p.comparing = nil
		for _, done := range waiting {
			done(!p.freshness.InDoubt())
		}
	}
	f.latest(3, api.End(own), func(page *kvpb.FeedResponse, err error) {
		if err != nil || page.Revision >= own {
			end(err == nil)
			return
		}
		f.call(false, storeTimeout, (*node).readRevision, func(revision any, err error) {
			if err != nil || revision.(int64) >= own {
				end(err == nil)
				return
			}
			if !f.b.restored {
				f.w.fail("%s takes the history for replaced: it has revision %d, and a linearizable read %d", f.name, own, revision)
			}
			f.kill()
			f.discarded = own
			f.start()
		})
	})
}

// readRevision is a linearizable read of the revision.
func (n *node) readRevision(reply func(any, error)) {
	n.arrive(func() {
		n.read(&request{refuse: func() { reply(nil, errBusy) }, done: func() { reply(n.machine.Published().Revision, nil) }})
	})
}
