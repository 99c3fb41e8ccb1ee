package sim

import (
	"slices"
	"strconv"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/grant"
	"github.com/kvorum/kvorum/libs/feed/feedstate"
)

// overlap is how long two grants may overlap because clocks differ.
const overlap = 25 * ms

// startBroadcast has the fan-out ask for the grant to publish to all nodes, as in a cluster with nodes of earlier releases.
func (f *fan) startBroadcast() {
	f.rules, f.starting, f.startTimeout = fanout.Lifecycle{}, false, 450*ms
	f.rules.Wake(f.name+"."+strconv.Itoa(f.life), f.limits, f.interest)
	f.ask()
	f.beat()
}

// input does something with the rules, in turn.
func (f *fan) input(do func()) {
	if f.busy {
		life := f.life
		f.waiting = append(f.waiting, func() {
			if f.life == life {
				do()
			}
		})
		return
	}
	do()
	f.turn()
}

// turn is what the loop of the service does after every input.
func (f *fan) turn() {
	if !f.rules.Begun() {
		return
	}
	holding, changed := f.rules.Settle(f.now())
	f.current = f.rules.Snapshot()
	if changed {
		f.w.tell("%s publishes: %t", f.name, holding)
		f.open = holding
		if holding {
			f.w.report.Publishers++
			f.alone()
		}
	}
	if f.room != nil && f.rules.Room() {
		take := f.room
		f.room = nil
		take()
		return
	}
	if !f.rules.Waiting() {
		return
	}
	batch := f.rules.Publish(f.now())
	if batch == nil {
		return
	}
	// The process may be stopped, or end, between here and there.
	f.busy = true
	if d := f.midway; d > 0 {
		f.midway = 0
		f.stop(d)
	}
	f.later(f.w.rng.Int64N(min(f.pace, int64(len(batch))*8*ms)), func() {
		f.publish(f.rules.Over(f.routeSet))
		f.rules.Done()
		f.busy = false
		waiting := f.waiting
		f.waiting = nil
		for _, do := range waiting {
			f.input(do)
		}
		if len(waiting) == 0 {
			f.turn()
		}
	})
}

// alone: nobody else holds the grant, for longer than clocks differ. A leader does not know of
// a longer grant that its predecessor gave.
func (f *fan) alone() {
	f.w.report.Checks++
	for _, other := range f.b.fanouts {
		if s := other.current; other != f && other.up && s != nil && s.Speaks(s, other.now()+fanout.Instant(overlap)) {
			theirs, ours := s.Epoch().Term, f.current.Epoch().Term
			if theirs < ours && theirs == other.longTerm || ours < theirs && ours == f.longTerm {
				continue
			}
			f.w.fail("%s is granted publishing while %s holds the grant", f.name, other.name)
		}
	}
}

// interest: the server knows of a connection that wants what is published there.
func (f *fan) interest(subject string) bool {
	delete(f.promises.owed, subject)
	return slices.ContainsFunc(f.b.routes[f], func(r *route) bool {
		return r.up() && slices.ContainsFunc(r.known, func(c *conn) bool { return c.wants(subject) })
	})
}

// publish gives messages to the bus.
func (f *fan) publish(batch []fanout.Message) {
	for _, r := range f.b.routes[f] {
		if r.loses(batch) {
			continue
		}
		if known := r.known; r.up() && len(known) > 0 {
			r.toNode.send(func() {
				f.b.gates[r.n].pass(func() {
					for _, c := range known {
						c.deliver(batch)
					}
				})
			})
		}
	}
	for _, m := range batch {
		f.checkProgress(m)
		if m.Subject != api.SubjectProgress {
			continue
		}
		through, err := api.ParsePosition(m.Header[api.HeaderThrough][0])
		if err != nil {
			f.w.fail("%s publishes progress without a position: %v", f.name, err)
		}
		for _, other := range f.b.fanouts {
			if other != f && f.b.connected(f, other) && !f.w.chance(5) {
				f.w.after(f.w.between(0, 3), func() { other.gate.pass(func() { other.progress(through) }) })
			}
		}
	}
}

// progress takes another holder's progress message.
func (f *fan) progress(through api.Position) {
	f.input(func() {
		if f.rules.Progress(through, f.now()) {
			f.begin()
		}
	})
}

func (f *fan) begin() {
	f.feed = feedstate.New(f.rules.From())
	f.follow()
}

func (f *fan) beat() {
	f.later(int64(fanout.BeatEvery), func() {
		f.beat()
		f.input(func() {
			if f.rules.Begun() && f.rules.Beat(f.routeSet()) {
				f.again()
			}
		})
	})
}

// askAfter sets the timer of the next request for the grant.
func (f *fan) askAfter(d fanout.Instant) {
	f.timers++
	timer := f.timers
	f.later(int64(d), func() {
		if timer == f.timers {
			f.ask()
		}
	})
}

// ask asks for the grant, now and again.
func (f *fan) ask() {
	if f.rules.Begun() {
		f.askAfter(fanout.RenewEvery)
	} else {
		f.askAfter(fanout.RetryAfter)
	}
	sent := f.now()
	request, patience := f.rules.Ask(sent)
	if request == nil {
		return
	}
	f.call(true, int64(patience), func(n *node, reply func(any, error)) { f.b.feeds[n].grant(request, reply) }, func(a any, err error) {
		answer, _ := a.(*kvpb.GrantResponse)
		arrived := f.now()
		f.input(func() {
			if request.GetYielded() != nil && answer.GetHolder() != "" && answer.GetEpoch().GetN() == request.GetYielded().GetN() {
				f.w.report.Handovers++
			}
			if answer.GetGranted() && answer.GetForMillis()*ms > grant.Period {
				f.longTerm = answer.GetEpoch().GetTerm()
			}
			f.rules.Measured(sent, arrived, answer)
			if f.rules.Answered(sent, answer, err == errLate) {
				f.again()
			}
			if f.rules.Refused(sent, answer) {
				f.begin()
			}
		})
		switch {
		case answer == nil, f.rules.HandingOver():
			f.askAfter(fanout.RetryAfter)
		case answer.Granted && !f.rules.Begun() && !f.starting:
			f.findStart()
		}
	})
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
		f.poll(leader, f.startTimeout, request, done)
	} else {
		f.latest(3, api.Position{}, done)
	}
}
