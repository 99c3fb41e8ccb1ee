package fanout_test

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
)

// drain publishes all there is.
func drain(p *fanout.Publisher) (all []fanout.Message) {
	for m := p.Batch(); m != nil; m = p.Batch() {
		all = append(all, m...)
		p.Done()
	}
	return all
}

// A beat's progress says only what was published, and a batch that is not Done
// is given again with the new epoch.
func TestTakeAfterLose(t *testing.T) {
	p := fanout.NewPublisher(fanout.Limits{}, api.Position{})
	p.Take(api.Epoch{Term: 1, N: 1})
	drain(p)
	p.Add([]*kvpb.Event{put("/a", 5, 0, true)}, api.End(5))
	first := p.Batch()
	if len(first) != 1 || first[0].Header[api.HeaderSince][0] != "0.0 0.0" {
		t.Fatalf("batch %v", first)
	}
	if p.View().Through() != (api.Position{}) {
		t.Error("the view is ahead of Done")
	}
	p.Lose()
	if p.Batch() != nil {
		t.Error("a standby gives a batch")
	}
	p.Take(api.Epoch{Term: 2, N: 1})
	var events []fanout.Message
	for _, m := range drain(p) {
		if m.Subject == "kvwatch.a" {
			events = append(events, m)
		}
	}
	if len(events) != 1 || events[0].Header[api.HeaderEpoch][0] != "2.1" || p.View().Through() != api.End(5) {
		t.Errorf("published %v through %v", events, p.View().Through())
	}
}

// What another holder published before may not have reached the watchers that
// have joined since: a holder publishes it again.
func TestHolderSkipsNothing(t *testing.T) {
	p := fanout.NewPublisher(fanout.Limits{}, api.Position{})
	p.Take(api.Epoch{Term: 1, N: 1})
	drain(p)
	p.Add([]*kvpb.Event{put("/a", 5, 0, true)}, api.End(5))
	p.Skip(api.End(5))
	if all := drain(p); len(all) != 1 || all[0].Subject != "kvwatch.a" {
		t.Errorf("published %v", all)
	}
}

// After a late renewal of the grant, the tails that were due are sent and progress goes on
// without a gap. It has one only if events were skipped meanwhile.
func TestTakeInTheSameEpochContinues(t *testing.T) {
	p, epoch := fanout.NewPublisher(fanout.Limits{}, api.Position{}), api.Epoch{Term: 1, N: 1}
	p.Take(epoch)
	p.Add([]*kvpb.Event{put("/a", 5, 0, true)}, api.End(5))
	drain(p)
	p.Beat()
	p.Batch() // the tails, which are not published before the grant runs out
	p.Lose()
	p.Add(nil, api.End(5))
	p.Skip(api.End(5)) // its own progress
	p.Take(epoch)
	if all := drain(p); p.Sequence() != 2 || !slices.ContainsFunc(all, func(m fanout.Message) bool { return m.Subject == "kvtail.key.a" }) {
		t.Errorf("sequence %d after 1, with %v", p.Sequence(), all)
	}
	p.Lose()
	p.Add([]*kvpb.Event{put("/a", 6, 0, true)}, api.End(6))
	p.Skip(api.End(6))
	p.Take(epoch)
	if drain(p); p.Sequence() != 4 {
		t.Errorf("sequence %d after 2 and a skipped event", p.Sequence())
	}
}

// A standby asks for the grant when it hears of no holder any more, or that one
// gave it up.
func TestStandbyAsks(t *testing.T) {
	const ms = 1_000_000
	r := fanout.NewReplica("a", fanout.Limits{})
	asks := func(now fanout.Instant) bool {
		request, _ := r.Ask(now)
		if request != nil {
			r.Answered(now, &kvpb.GrantResponse{Epoch: &kvpb.Epoch{Term: 1, N: 1}}, false)
		}
		return request != nil
	}
	if !asks(1 * ms) {
		t.Error("does not ask at first")
	}
	r.Begin(api.Position{})
	r.Progress(api.End(3), 10*ms)
	if asks(11*ms) || asks(259*ms) {
		t.Error("asks while another publishes")
	}
	if !asks(500 * ms) {
		t.Error("does not ask when nobody publishes")
	}
	r.Progress(api.End(4), 600*ms)
	r.Released()
	if !asks(601 * ms) {
		t.Error("does not ask when the grant was given up")
	}
	r.Progress(api.End(4), 700*ms)
	request, _ := r.Ask(1100 * ms)
	r.Answered(1100*ms, &kvpb.GrantResponse{Granted: true, ForMillis: 500, Epoch: &kvpb.Epoch{Term: 1, N: 2}}, false)
	r.Progress(api.End(4), 1110*ms) // the last one of the holder before
	if request == nil || !asks(1120*ms) {
		t.Error("a holder does not ask to go on")
	}
}

// A replica rests when nobody needs it: the holder some time after the last
// watcher, request and event that anybody got, a standby when it hears of no holder.
func TestRests(t *testing.T) {
	const ms = 1_000_000
	watchers, subscribers := true, false
	r := fanout.NewReplica("a", fanout.Limits{})
	r.Interest = func(subject string) bool {
		return watchers && subject == api.SubjectProgress || subscribers && subject == "kvwatch.a"
	}
	rests := func(what string, now fanout.Instant, want bool) {
		t.Helper()
		if got := r.Rests(now); got != want {
			t.Errorf("%s: rests is %t", what, got)
		}
		if asked, _ := r.Ask(now); want && asked != nil {
			t.Errorf("%s: it asks for the grant", what)
		} else if asked != nil {
			r.Answered(now, nil, false)
		}
	}
	r.Begin(api.Position{})
	r.Progress(api.End(3), 10*ms)
	rests("a watched standby hears of no holder", 1000*ms, false)
	watchers = false
	rests("a standby hears of the holder", 100*ms, false)
	rests("a standby hears of no holder", 1000*ms, true)

	r.Answered(1000*ms, &kvpb.GrantResponse{Granted: true, ForMillis: 1 << 20, Epoch: &kvpb.Epoch{Term: 1, N: 2}}, false)
	r.Settle(1000 * ms)
	rests("a holder has just begun", 1001*ms, false)
	rests("nobody watches", 5000*ms, true)
	r.Wanted(5000 * ms)
	rests("somebody has asked", 6000*ms, false)
	subscribers = true
	r.Page(&kvpb.FeedResponse{Events: []*kvpb.Event{put("/b", 4, 0, true)}, Through: &kvpb.Position{Revision: 5}})
	for r.Publish(6000*ms) != nil {
		r.Done()
	}
	rests("an event was for nobody", 10_000*ms, true)
	r.Page(&kvpb.FeedResponse{Events: []*kvpb.Event{put("/a", 6, 0, true)}, Through: &kvpb.Position{Revision: 6}})
	for r.Publish(10_000*ms) != nil {
		r.Done()
	}
	rests("an event was for somebody", 10_001*ms, false)
	watchers = true
	rests("there are watchers", 20_000*ms, false)
}

func TestBefore(t *testing.T) {
	for _, c := range []struct {
		event *kvpb.Event
		want  api.Position
	}{
		{put("/a", 1, 0, true), api.Position{}}, {put("/a", 7, 0, true), api.End(6)}, {put("/a", 7, 3, true), api.Position{Revision: 7, Sub: 2}},
	} {
		if got := fanout.Before(c.event); got != c.want {
			t.Errorf("before %v is %v", c.event, got)
		}
	}
}

func TestAnotherLeaderIsAskedForTheFeed(t *testing.T) {
	r := fanout.NewReplica("a", fanout.Limits{})
	for _, c := range []struct {
		term  uint64
		again bool
	}{{2, true}, {2, false}, {0, false}, {2, false}, {3, true}} {
		var answer *kvpb.GrantResponse
		if c.term > 0 {
			answer = &kvpb.GrantResponse{Epoch: &kvpb.Epoch{Term: c.term, N: 1}}
		}
		if again := r.Answered(0, answer, false); again != c.again {
			t.Errorf("an answer of term %d: again is %t", c.term, again)
		}
	}
}

// publishing is a replica that has published revisions 5 and 6.
func publishing(t *testing.T) *fanout.Replica {
	t.Helper()
	r := fanout.NewReplica("w", fanout.Limits{})
	r.Begin(api.End(4))
	r.Answered(0, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1, N: 1}, ForMillis: 500}, false)
	if holding, changed := r.Settle(1); !holding || !changed {
		t.Fatal("it does not publish")
	}
	r.Page(&kvpb.FeedResponse{Compacted: 3, Through: &kvpb.Position{Revision: 6, Sub: 1}, Events: []*kvpb.Event{
		put("/a", 5, 0, true), put("/a", 6, 0, false), put("/b", 6, 1, true)}})
	for r.Waiting() {
		r.Publish(1)
		r.Done()
	}
	return r
}

// An answer that took long is sent only in the epoch that it was made in.
func TestSpeaks(t *testing.T) {
	r := publishing(t)
	s := r.Snapshot()
	if !s.Speaks(r.Snapshot(), 1) || s.Speaks(r.Snapshot(), 500e6) {
		t.Error("it does not go by the grant")
	}
	r.Answered(300e6, &kvpb.GrantResponse{Granted: true, Epoch: &kvpb.Epoch{Term: 1, N: 2}, ForMillis: 500}, false)
	if s.Speaks(r.Snapshot(), 400e6) {
		t.Error("it speaks in another epoch")
	}
}

// A request for the grant is repeated when its answer is late, and stays open meanwhile.
func TestAsk(t *testing.T) {
	r := fanout.NewReplica("w", fanout.Limits{})
	r.Begin(api.Position{})
	request, patience := r.Ask(1)
	if again, _ := r.Ask(2); request == nil || again != nil {
		t.Errorf("asks %v and then %v", request, again)
	}
	if again, _ := r.Ask(300 * ms); again == nil || patience < 10_000*ms {
		t.Errorf("repeats with %v, and waits %v for the first answer", again, patience)
	}
}
