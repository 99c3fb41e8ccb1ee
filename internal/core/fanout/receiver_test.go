package fanout

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

// pair is a node and its fan-out, between which a test carries the messages.
type pair struct {
	*Receiver
	log         *Log
	sender      *Stream
	now         Instant
	revision    int64
	real, known string // the subject that is subscribed to, and what the fan-out has heard of that
}

func newPair() *pair {
	p := &pair{log: NewLog(Limits{Prefixes: 8}, api.End(1)), revision: 1}
	p.Receiver = NewReceiver("n", 1, 1e15, func(subject string) bool { return subject == p.real })
	p.Offer(delivery.Offer{FanOut: "w"}, 0)
	return p
}

func (p *pair) commit(key string, bytes int) {
	p.revision++
	events := []*kvpb.Event{{Last: true, Kv: &kvpb.KeyValue{Key: []byte(key), Value: make([]byte, bytes), ModRevision: p.revision}}}
	p.log.Add(&kvpb.FeedResponse{Events: events})
	p.Applied(events, p.revision, true, p.now)
}

func (p *pair) polls() {
	if poll := p.Poll(p.now, true, false); p.sender == nil || p.sender.poll.Stream != poll.Stream {
		p.sender = NewStream(Limits{Prefixes: 8}, poll, func(subject string) bool { return subject == p.known })
	} else {
		p.sender.Poll(poll)
	}
}

// expect checks the revisions that the node delivers in the next beat.
func (p *pair) expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for p.now += BeatEvery; ; {
		b, messages, _ := p.sender.Next(p.log.Snapshot(), p.now)
		if b == nil || !p.Batch(b, p.now) {
			break
		}
		for _, m := range messages {
			got = append(got, m.Header[api.HeaderRevision]...)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("delivered %v, want %v", got, want)
	}
}

func TestPositionFollowsUntilAnEventHasASubscriber(t *testing.T) {
	p := newPair()
	p.commit("/a", 0)
	p.real, p.known = "kvwatch.a", "kvwatch.a"
	if p.commit("/b", 0); p.Wanted() {
		t.Error("it wants a stream for events without subscribers")
	}
	p.commit("/a", 0)
	p.commit("/b", 0)
	p.polls()
	p.expect(t, "4")
}

func TestLostAndLateBatches(t *testing.T) {
	p := newPair()
	p.real, p.known = "kvwatch.a", "kvwatch.a"
	p.commit("/a", 0)
	p.polls()
	late, _, _ := p.sender.Next(p.log.Snapshot(), p.now)
	p.commit("/a", 0)
	p.expect(t)
	if p.polls(); p.Batch(late, p.now) {
		t.Error("it accepts a batch of the abandoned stream")
	}
	p.expect(t, "2", "3")
}

func TestSubscriberOfAnOmittedEvent(t *testing.T) {
	p := newPair()
	p.real = "kvwatch.a"
	p.commit("/a", 0)
	p.polls()
	p.expect(t)
	p.polls()
	p.expect(t, "2")
}

func TestStreamWaitsForAcknowledgements(t *testing.T) {
	p := newPair()
	p.real, p.known = "kvwatch.a", "kvwatch.a"
	for range 3 {
		p.commit("/a", streamWindow/2)
	}
	p.polls()
	p.expect(t, "2", "3")
	p.expect(t)
	p.polls()
	p.expect(t, "4")
}

func TestChoiceOfFanOut(t *testing.T) {
	type answer struct {
		millis, fromLeader Instant
		silent, behind     bool
	}
	for name, c := range map[string]struct {
		first, second answer
		want          string
	}{
		"equally near":       {answer{millis: 1}, answer{}, "first"},
		"in the node's zone": {answer{millis: 30}, answer{fromLeader: 30}, "second"},
		"near the leader":    {answer{millis: 30, fromLeader: 30}, answer{millis: 30}, "second"},
		"silent":             {answer{silent: true}, answer{millis: 30}, "second"},
		"behind":             {answer{behind: true}, answer{millis: 30}, "second"},
		"congested":          {answer{millis: 900, behind: true}, answer{}, "first"},
		"both behind":        {answer{behind: true}, answer{behind: true}, "first"},
		"both silent":        {answer{silent: true}, answer{silent: true}, ""},
	} {
		r := NewReceiver("n", 5, 0, func(string) bool { return false })
		r.Offer(delivery.Offer{FanOut: "first"}, 0)
		for now := PollEvery; now < 30*PollEvery; now += PollEvery {
			poll := r.Poll(now, true, false)
			for fanOut, a := range map[string]answer{"first": c.first, "second": c.second} {
				o := delivery.Offer{FanOut: fanOut, Sent: poll.Sent, Through: api.End(5), LeaderRoundTrip: time.Duration(a.fromLeader * millisecond)}
				if a.behind {
					o.Through = api.End(4)
				}
				if !a.silent {
					r.Offer(o, now+a.millis*millisecond)
				}
			}
			if got := r.FanOut(now); now > 10*PollEvery && got != c.want {
				t.Fatalf("%s: chose %q after %v", name, got, time.Duration(now))
			}
		}
	}
}

func TestAnnouncedBatchIsNoSilence(t *testing.T) {
	for following, want := range map[int64]string{0: "other", 1 << 20: "w"} {
		p := newPair()
		p.Subscribed(0)
		p.polls()
		p.Batch(&delivery.Batch{Stream: p.stream, After: p.position, Through: p.position, Following: following}, 0)
		for ; p.now < 6*PollEvery; p.now += PollEvery {
			p.Offer(delivery.Offer{FanOut: "other", Sent: p.Poll(p.now, true, false).Sent}, p.now)
		}
		if got := p.FanOut(p.now); got != want {
			t.Errorf("with %d bytes announced, it chose %q", following, got)
		}
	}
}

func TestCompactionWaitsForANodeThatIsBehind(t *testing.T) {
	p := newPair()
	for range 9 {
		p.commit("/a", 1)
	}
	p.log.Compacted(3)
	p.log.Snapshot()
	p.log.Compacted(9)
	for delivered, want := range map[int64]int64{1: 2, 7: 3, 8: 9} {
		if got := Delayed(p.log.Snapshot(), api.End(delivered)).Confirm(nil).Compacted; got != want {
			t.Errorf("for a node at revision %d, the history begins at %d, want %d", delivered, got, want)
		}
	}
}

func TestDelayedCompactionHidesPurgedValues(t *testing.T) {
	p := newPair()
	for range 9 {
		p.commit("/a", 1)
	}
	p.log.Compacted(9)
	s := WithoutPurged(Delayed(p.log.Snapshot(), api.End(1)), 5)
	for _, c := range []struct {
		key     string
		since   int64
		refused bool
	}{{"/a", 3, true}, {"/a", 4, false}, {"/quiet", 3, false}} {
		key, since := []byte(c.key), position.Wire(api.End(c.since))
		if _, _, err := s.History(&kvpb.HistoryRequest{Since: since}, Range{Key: key}, HistoryBytes); (err != nil) != c.refused {
			t.Errorf("history of %+v: %v", c, err)
		} else if e, ok := errors.AsType[*api.Error](err); ok && e.Compacted != 9 {
			t.Errorf("history of %+v: the error names the compaction %d", c, e.Compacted)
		}
		if got := s.CatchUp([]*kvpb.SyncRange{{Key: key, Since: since}}, nil, HistoryBytes); (len(got.Changed) > 0) != c.refused {
			t.Errorf("sync of %+v: %v", c, got)
		}
	}
}

func TestIdleNodePollsRarely(t *testing.T) {
	p := newPair()
	for range 2 * samplesMax {
		p.now = p.Due()
		p.Offer(delivery.Offer{FanOut: "w", Sent: p.Poll(p.now, true, false).Sent}, p.now)
	}
	idle := p.Due() - p.now
	p.commit("/a", 0)
	written := p.Due() - p.now
	p.Subscribed(p.now)
	if subscribed := p.Due() - p.now; idle != idlePollEvery || written != PollEvery || subscribed != 0 {
		t.Errorf("the next poll is due in %d when idle, in %d after a write, and in %d with a subscriber", idle, written, subscribed)
	}
}

func TestNodeThatCatchesUpKeepsItsBusyFanOut(t *testing.T) {
	p := newPair()
	p.real = "kvwatch.a"
	p.commit("/a", 0)
	for _, want := range []string{"w", "idle"} {
		for range 2 * samplesMax {
			p.now += PollEvery
			sent := p.Poll(p.now, true, false).Sent
			p.Offer(delivery.Offer{FanOut: "idle", Sent: sent, Through: p.applied}, p.now)
			p.Offer(delivery.Offer{FanOut: "w", Sent: sent, Through: p.applied}, p.now+50*millisecond)
		}
		if got := p.FanOut(p.now); got != want {
			t.Fatalf("it chose %q, want %q", got, want)
		}
		p.Skip(p.applied)
	}
}
