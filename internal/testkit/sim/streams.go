package sim

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/feed/feedstate"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// storeTimeout bounds a request for stored events.
const storeTimeout = 2000 * ms

// streamer is a fan-out's end of the delivery, as in the packages follow and publish of services/watch.
type streamer struct {
	f               *fan
	log             *fanout.Log // nil until a node has answered
	streams         []*stream
	demand          *fanout.Demand
	freshness       fanout.Freshness
	comparing       []func(bool) // they wait for the comparison in progress
	pauses          int          // counts their beginnings and ends, and so is odd during one
	leaderRoundTrip time.Duration
}

// stream performs the effects of one fanout.Stream.
type stream struct {
	f        *fan
	route    *route
	id       uint64
	rules    *fanout.Stream
	started  fanout.Instant
	polledAt fanout.Instant
	timerAt  int64
	reading  bool // it waits for the store
	ended    bool
	progress progressCheck
}

func (f *fan) startStreams() {
	watchedFor := fanout.WatchedFor
	if f.w.chance(30) { // subscribers are rarely absent, so these fan-outs skip whenever they are not needed themselves
		watchedFor = -fanout.WatchedFor
	}
	f.streamer = &streamer{f: f, demand: fanout.NewDemand(watchedFor, 3, f.now())}
	f.restart()
	f.streamer.tick(0)
}

// beginLog begins a new log at the revision of a page.
func (p *streamer) beginLog(page *kvpb.FeedResponse) {
	start := position.End(page.Revision)
	p.f.w.tell("%s follows the store after %v", p.f.name, start)
	p.log, p.f.feed = fanout.NewLog(p.f.limits, start), feedstate.New(start)
	p.log.Discarded = p.f.discarded
	p.log.Compacted(page.Compacted)
	p.changed()
}

// add takes a page of the feed, and asks for the next.
func (p *streamer) add(page *kvpb.FeedResponse) {
	p.log.Add(page)
	p.changed()
	if p.demand.PausesAfter(page, p.f.now()) {
		p.pause()
	} else {
		p.f.follow()
	}
}

// changed shows the log to requests and streams.
func (p *streamer) changed() {
	f := p.f
	f.current = p.log.Snapshot()
	for _, s := range p.streams {
		f.later(f.w.rng.Int64N(f.pace), s.run)
	}
	if d := f.midway; d > 0 {
		f.midway = 0
		f.stop(d)
	}
}

// tick ends the streams that are no longer polled, and repeats the request to the feed if the routes have changed.
func (p *streamer) tick(routes uint64) {
	p.f.later(int64(fanout.PollEvery), func() {
		p.end(func(s *stream) bool { return p.f.now()-s.polledAt > fanout.StreamExpiry })
		if p.f.routeSet() != routes {
			p.f.again()
		}
		p.tick(p.f.routeSet())
	})
}

func (p *streamer) end(which func(*stream) bool) {
	p.streams = slices.DeleteFunc(p.streams, func(s *stream) bool {
		s.ended = which(s)
		return s.ended
	})
}

// answer takes the poll of the node at the other end of a route.
func (p *streamer) answer(r *route, poll delivery.Poll) {
	f := p.f
	if p.log == nil {
		return
	}
	if !p.freshness.Admits(poll, f.now()) {
		p.compare(func(bool) {})
		return
	}
	if poll.Stream != 0 {
		p.demand.SawWatchers(f.now())
	}
	if poll.HasLeader {
		p.demand.SawLeader(f.now())
	}
	if roundTrip, ok := poll.LeaderRoundTrips[f.name]; ok {
		p.leaderRoundTrip = roundTrip
	}
	offer := delivery.Offer{FanOut: f.name, Sent: poll.Sent, Through: f.current.Through(), LeaderRoundTrip: p.leaderRoundTrip}
	r.carry(&r.toNode, f.b.gates[r.n], func() { r.n.receiver.offer(offer) })

	p.end(func(s *stream) bool { return s.route == r && (poll.FanOut != f.name || poll.Stream != s.id) })
	if poll.FanOut == f.name {
		p.hurry()
		s := p.stream(r, poll)
		s.polledAt = f.now()
		s.rules.Poll(poll)
		s.run()
	}
}

// stream returns the stream of a route, and opens it if there is none.
func (p *streamer) stream(r *route, poll delivery.Poll) *stream {
	if i := slices.IndexFunc(p.streams, func(s *stream) bool { return s.route == r }); i >= 0 {
		return p.streams[i]
	}
	f := p.f
	f.w.tell("%s streams to node %d after %v", f.name, r.n.id, poll.After)
	f.w.report.Streams++
	s := &stream{f: f, route: r, id: poll.Stream, started: f.now(), progress: newProgressCheck()}
	s.rules = fanout.NewStream(f.limits, poll, func(subject string) bool {
		s.progress.considered[subject] = true
		return slices.ContainsFunc(r.known, func(c *conn) bool { return c.wants(subject) })
	})
	p.streams = append(p.streams, s)
	return s
}

// run sends batches until it has to wait.
func (s *stream) run() {
	for f := s.f; !s.ended && !s.reading; {
		switch batch, messages, request := s.rules.Next(f.current, f.now()-s.started); {
		case batch != nil:
			s.send(batch, messages)
		case request != nil:
			s.reading, request.MaxBytes = true, historyBytes
			s.readStore(anyNode, f.current, request)
		default:
			f.w.setTimer(&s.timerAt, f.time.when(int64(s.started+s.rules.Due())), f.later, s.run)
			return
		}
	}
}

// readStore gets older events from any node, or else from the leader.
func (s *stream) readStore(at whom, log *fanout.Snapshot, request *kvpb.FeedRequest) {
	resume := func() {
		s.reading = false
		s.run()
	}
	s.f.poll(at, storeTimeout, request, func(page *kvpb.FeedResponse, err error) {
		switch {
		case s.ended:
		case err == nil && s.rules.Stored(log, page):
			s.f.w.report.StoredPages++
			resume()
		case at == anyNode:
			s.readStore(leader, log, request)
		default:
			if api.KindOf(err) == api.KindCompacted {
				s.send(s.rules.Compacted(log), nil)
			}
			s.f.later(int64(fanout.BeatEvery), resume)
		}
	})
}

func (s *stream) send(batch *delivery.Batch, messages []fanout.Message) {
	for _, m := range messages {
		s.checkProgress(m)
	}
	r := s.route
	r.carry(&r.toNode, s.f.b.gates[r.n], func() { r.n.receiver.batch(batch, messages) })
}
