package sim

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed/feedstate"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fan is one process of the watch fan-out, around the rules that ship.
type fan struct {
	w        *world
	b        *watching
	name     string
	limits   fanout.Limits
	time     clockwork
	up       bool
	paused   bool
	midway   int64 // it will be stopped for so long after its next page
	pace     int64 // how long publishing takes at most
	isolated bool  // all its routes are cut
	starts   int
	life     int // of the process, and of the rules in it
	gate     gate
	held     []func() // what it would have done while it was stopped

	streamer  *streamer
	current   *fanout.Snapshot // what requests are answered from; nil until it takes requests
	discarded int64            // see fanout.Log
	feed      *feedstate.State
	asks      bool // a question for a page is under way
	asked     int  // counts them: only the last one's answer counts
}

func newFan(w *world, name string, l fanout.Limits) *fan {
	f := &fan{w: w, b: w.watching, name: name, limits: l, pace: []int64{ms / 5, ms / 5, 20 * ms, 100 * ms}[w.rng.IntN(4)]}
	f.gate = gate{w: w, running: func() bool { return f.up && !f.paused }, life: func() int { return f.starts }}
	f.time.run(w.now, w.rng.Int64N(2*w.o.ClockPPM+1)-w.o.ClockPPM)
	return f
}

func (f *fan) now() fanout.Instant { return fanout.Instant(f.time.show(f.w.now)) }

func (f *fan) start() {
	if f.up {
		return
	}
	f.w.tell("%s starts", f.name)
	f.up, f.paused = true, false
	f.held, f.midway, f.asks = nil, 0, false
	f.starts++
	f.life++
	f.current = nil
	f.startStreams()
	for _, r := range f.b.routes[f] {
		r.connect()
	}
}

func (f *fan) kill() {
	if !f.up {
		return
	}
	f.w.tell("%s is killed", f.name)
	f.up = false
	f.starts++
	f.life++
	for _, r := range f.b.routes[f] {
		r.cut()
	}
}

func (f *fan) pause() {
	f.w.tell("%s is stopped", f.name)
	f.paused = true
}

func (f *fan) resume() {
	if !f.paused {
		return
	}
	f.w.tell("%s goes on", f.name)
	f.paused = false
	held := f.held
	f.held = nil
	// What is due at once comes in any order.
	f.w.rng.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
	for _, do := range held {
		do()
	}
}

// stop pauses it for a while.
func (f *fan) stop(d int64) {
	f.pause()
	life := f.life
	f.w.after(d, func() {
		if f.life == life {
			f.resume()
		}
	})
}

// isolate cuts all routes of the replica, or lets them come back.
func (f *fan) isolate(yes bool) {
	f.isolated = yes
	for _, r := range f.b.routes[f] {
		if yes {
			r.cut()
		} else {
			r.retry()
		}
	}
}

// later does something of its own after a while, unless it is down by then.
func (f *fan) later(d int64, do func()) {
	life := f.life
	f.w.after(d, func() {
		switch {
		case f.life != life:
		case f.paused:
			f.held = append(f.held, func() {
				if f.life == life {
					do()
				}
			})
		default:
			do()
		}
	})
}

// routeSet changes with every route that is lost or comes, and is 0 without routes.
func (f *fan) routeSet() (set uint64) {
	if !slices.ContainsFunc(f.b.routes[f], (*route).up) {
		return 0
	}
	for _, r := range f.b.routes[f] {
		set += 2 * uint64(r.toNode.life)
		if r.up() {
			set++
		}
	}
	return set
}

// serve takes a request of a client.
func (f *fan) serve(answer func(*fanout.Snapshot)) {
	if f.current == nil {
		return
	}
	f.streamer.compare(func(current bool) {
		if current {
			answer(f.current)
		}
	})
}

// speaks reports whether an answer may be sent now.
func (f *fan) speaks() bool { return f.streamer.demand.HasLeader(f.now()) }

// history answers kv.history.
func (f *fan) history(s *fanout.Snapshot, r *kvpb.HistoryRequest, reply func(*kvpb.HistoryResponse, error)) {
	answer, question, err := s.History(r, fanout.Range{Key: r.Key, End: r.RangeEnd}, historyBytes)
	send := func(answer *kvpb.HistoryResponse, err error) {
		if err == nil && !f.speaks() {
			err = errBusy
		}
		reply(answer, err)
	}
	if question == nil {
		send(answer, err)
		return
	}
	f.w.report.StoreQuestions++
	f.poll(anyNode, 2000*ms, question.Request, func(page *kvpb.FeedResponse, err error) {
		switch {
		case api.KindOf(err) == api.KindCompacted:
			send(nil, err)
			return
		case err == nil && !question.Behind(page):
			send(question.Answer(page))
			return
		}
		f.poll(leader, 2000*ms, question.Request, func(page *kvpb.FeedResponse, err error) {
			if err != nil {
				send(nil, err)
				return
			}
			send(question.Answer(page))
		})
	})
}

// historyBytes bounds a page: little, so that there are many pages.
const historyBytes = 4 << 10

// errLate is no answer in time, errBusy one that says to ask again.
var (
	errLate = api.Errorf(api.KindTimeout, "no answer in time")
	errBusy = api.Errorf(api.KindUnavailable, "nobody answers right now")
)

// call sends a request to the leader, to every node that takes itself for one,
// or to any node, and calls done once.
func (f *fan) call(leader bool, patience int64, send func(n *node, reply func(any, error)), done func(any, error)) {
	over := false
	once := func(a any, err error) {
		if !over {
			over = true
			done(a, err)
		}
	}
	var to []*route
	for _, r := range f.b.routes[f] {
		if r.up() && r.n.up && (!leader || r.n.role.Serving) {
			to = append(to, r)
		}
	}
	if !leader && len(to) > 1 {
		to = slices.Clip(to[f.w.rng.IntN(len(to)):][:1])
	}
	if len(to) == 0 {
		f.later(f.w.between(0, 2), func() { once(nil, errBusy) })
		return
	}
	f.later(patience, func() { once(nil, errLate) })
	life := f.life
	for _, r := range to {
		r.toNode.send(func() {
			f.b.gates[r.n].pass(func() {
				send(r.n, func(a any, err error) {
					r.toFanout.send(func() {
						f.gate.pass(func() {
							if f.life == life {
								once(a, err)
							}
						})
					})
				})
			})
		})
	}
}
