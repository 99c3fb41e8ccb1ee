package fanout_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// grantNetwork is a leader and replicas whose messages are delayed. Time passes in steps of 10 ms.
type grantNetwork struct {
	leader   grant.Leader
	replicas map[string]*fanout.Replica
	oneWay   map[string]fanout.Instant
	now      fanout.Instant
	due      map[fanout.Instant][]func()
}

// newGrantNetwork returns a fast network in which "a" publishes and "b" stands by.
func newGrantNetwork(t *testing.T) *grantNetwork {
	n := &grantNetwork{replicas: map[string]*fanout.Replica{}, oneWay: map[string]fanout.Instant{}, due: map[fanout.Instant][]func(){}}
	n.leader.Lead(1, -grant.Period)
	for _, name := range []string{"a", "b"} {
		n.replicas[name], n.oneWay[name] = fanout.NewReplica(name, fanout.Limits{}), 10*ms
		n.replicas[name].Begin(api.Position{})
		n.run(t, 6000*ms)
	}
	return n
}

func (n *grantNetwork) after(d fanout.Instant, do func()) {
	n.due[n.now+d] = append(n.due[n.now+d], do)
}

func (n *grantNetwork) ask(name string, r *fanout.Replica) {
	sent := n.now
	request, patience := r.Ask(sent)
	if request == nil {
		return
	}
	n.after(n.oneWay[name], func() {
		answer := n.leader.Answer(request, int64(n.now))
		n.after(n.oneWay[name], func() {
			if n.now-sent > patience {
				answer = nil
			}
			r.Measured(sent, n.now, answer)
			r.Answered(sent, answer, answer == nil)
		})
	})
}

// run returns for how long each replica has published.
func (n *grantNetwork) run(t *testing.T, length fanout.Instant) map[string]fanout.Instant {
	t.Helper()
	published := map[string]fanout.Instant{}
	for end := n.now + length; n.now < end; n.now += 10 * ms {
		for _, do := range n.due[n.now] {
			do()
		}
		holders := 0
		for _, name := range []string{"a", "b"} {
			r := n.replicas[name]
			if r == nil {
				continue
			}
			if n.now%fanout.RenewEvery == 0 {
				n.ask(name, r)
			}
			if holding, _ := r.Settle(n.now); holding {
				published[name] += 10 * ms
				holders++
			}
		}
		if holders > 1 {
			t.Fatalf("both replicas publish at %d ms", n.now/ms)
		}
	}
	return published
}

func TestGrantLastsAtAnyRoundTrip(t *testing.T) {
	for _, oneWay := range []fanout.Instant{80 * ms, 150 * ms, 300 * ms, 800 * ms, 3000 * ms} {
		n := newGrantNetwork(t)
		n.oneWay["a"], n.oneWay["b"] = oneWay, oneWay
		n.run(t, 1000*ms+4*oneWay)
		if got := n.run(t, 60_000*ms); max(got["a"], got["b"]) != 60_000*ms {
			t.Errorf("%d ms each way: of a minute, the replicas published for %v ns", oneWay/ms, got)
		}
	}
}

func TestFailoverIsFastAgainAfterASlowPeriod(t *testing.T) {
	n := newGrantNetwork(t)
	n.oneWay["a"], n.oneWay["b"] = 800*ms, 800*ms
	n.run(t, 20_000*ms)
	n.oneWay["a"], n.oneWay["b"] = 10*ms, 10*ms
	n.run(t, 16_000*ms)
	for holder := range n.run(t, 10*ms) {
		delete(n.replicas, holder)
	}
	if got := n.run(t, fanout.Instant(grant.Period)+2*fanout.RenewEvery); len(n.replicas) != 1 || len(got) != 1 {
		t.Errorf("%d replicas are left, and published for %v ns", len(n.replicas), got)
	}
}

func TestGrantLeavesAHolderWhoseLinkBecomesSlow(t *testing.T) {
	for _, oneWay := range []fanout.Instant{30 * ms, 300 * ms} {
		n := newGrantNetwork(t)
		n.oneWay["a"] = oneWay
		n.run(t, 10_000*ms)
		if got := n.run(t, 60_000*ms); got["b"] != 60_000*ms {
			t.Errorf("%d ms each way: of a minute, the replicas published for %v ns", oneWay/ms, got)
		}
	}
}
