package fanout

import (
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
)

const (
	// A node fails over to another fan-out if the chosen one does not answer within patienceMin plus two round trips. On a slow
	// link, the first batch of a stream may take longer than that. So the timeout doubles with each failover, up to about
	// patienceMax, and is reset after twice patienceMax without a failover.
	patienceMin = 200 * millisecond
	patienceMax = 15_000 * millisecond
	// byteTime extends a node's failover timeout for each byte of a batch that the fan-out has announced, by at most transferMax
	// in total. It assumes 256 kbit/s.
	byteTime    = millisecond / 32
	transferMax = 60_000 * millisecond
	// absentAfter is how long a fan-out may be silent, or lag behind the node, before the node stops considering it.
	absentAfter = 4000 * millisecond
	// While a stream saturates a slow link, its fan-out appears to be distant and to lag, but switching to another fan-out would
	// only send the same events again. So if the chosen fan-out takes longer than congestedAfter to answer polls, the node keeps
	// that fan-out for up to congestedMax.
	congestedAfter = 500 * millisecond
	congestedMax   = 60_000 * millisecond
	// samplesMax is the number of round-trip times from which a fan-out's latency (candidate.distance) is computed. The samples
	// are taken at least half a PollEvery apart.
	samplesMax = 6
	// A node switches to a fan-out with a lower latency only if the gain exceeds both nearerBy and 1/nearerPart of that fan-out's
	// latency.
	nearerBy   = 3 * millisecond
	nearerPart = 8
)

// selector chooses the fan-out of a node: the one with the lowest latency among those that answer and keep up with the store. The
// choice affects only speed, and never correctness.
type selector struct {
	candidates []*candidate
	chosen     *candidate
	committed  api.Position // the highest position that any fan-out has offered
	// waiting says that the chosen fan-out has sent nothing since the poll at waitingSince.
	waiting      bool
	waitingSince Instant
	transfer     Instant // how long the batch that the chosen fan-out has announced may take to arrive
	// patience is the time that failovers have added to the timeout patienceMin. failedAt is the time of the last failover.
	patience, failedAt Instant
	// A fan-out keeps up if it has reached the position expected, which the node had applied at least a PollEvery ago. The
	// position marked, which the node had applied at the time markedAt, is the next value of expected.
	expected, marked api.Position
	markedAt         Instant
}

type candidate struct {
	name            string
	answered        Instant // when the last poll that the fan-out has answered was sent
	currentAt       Instant // when the fan-out was last seen not to lag behind the node
	samples         []Instant
	promptAt        Instant // when the fan-out last answered a poll within congestedAfter
	sampledAt       Instant
	leaderRoundTrip Instant
}

func (c *candidate) roundTrip() Instant { return slices.Min(c.samples) }

// distance estimates the latency from the leader, through the fan-out, to the node. The round trip between fan-out and node
// counts twice, because the clients' requests take that path too.
func (c *candidate) distance() Instant { return c.leaderRoundTrip + 2*c.roundTrip() }

// isCurrent reports whether the fan-out's last offer was not behind the node.
func (c *candidate) isCurrent() bool { return c.currentAt >= c.answered }

// isNearerThan reports whether the fan-out has enough round-trip samples, and has so much lower a latency than other that
// switching is worthwhile.
func (c *candidate) isNearerThan(other *candidate) bool {
	margin := max(nearerBy, c.distance()/nearerPart)
	return len(c.samples) == samplesMax && c.distance()+margin < other.distance()
}

// heard records that a batch has arrived from the chosen fan-out. following is the size of the next batch, if this one announces
// it.
func (s *selector) heard(following int64) {
	s.waiting, s.transfer = false, min(Instant(following)*byteTime, transferMax)
}

// record updates what is known of a fan-out from its answer to a poll. The fan-out is up to date if it has reached the position
// expected.
func (c *candidate) record(o delivery.Offer, expected api.Position, now Instant) {
	c.answered, c.leaderRoundTrip = Instant(o.Sent), Instant(o.LeaderRoundTrip)
	took := now - c.answered
	if took < congestedAfter {
		c.promptAt = now
	}
	if !expected.After(o.Through) {
		c.currentAt = now
	}
	if len(c.samples) == 0 || now >= c.sampledAt+PollEvery/2 {
		kept := c.samples[max(0, len(c.samples)+1-samplesMax):]
		c.samples, c.sampledAt = append(kept, took), now
	}
}

// offer records a fan-out's answer to a poll, and reports whether the chosen fan-out has changed.
func (s *selector) offer(o delivery.Offer, now Instant) (changed bool) {
	if o.Stopping {
		return s.withdraw(o.FanOut)
	}
	if Instant(o.Sent) > now { // the offer answers a poll from before this node restarted
		return false
	}
	i := slices.IndexFunc(s.candidates, func(c *candidate) bool { return c.name == o.FanOut })
	if i < 0 {
		i = len(s.candidates)
		s.candidates = append(s.candidates, &candidate{name: o.FanOut, currentAt: now, promptAt: now})
	}
	c := s.candidates[i]
	c.record(o, s.expected, now)
	s.committed = later(s.committed, o.Through)
	changed = s.chosen == nil
	if changed || s.chosen == c {
		s.choose(c)
	}
	return changed
}

// withdraw forgets a fan-out, and reports whether it was the chosen one.
func (s *selector) withdraw(name string) (changed bool) {
	s.candidates = slices.DeleteFunc(s.candidates, func(c *candidate) bool { return c.name == name })
	changed = s.chosen != nil && s.chosen.name == name
	if changed {
		s.choose(nil)
	}
	return changed
}

func (s *selector) choose(c *candidate) { s.chosen, s.waiting = c, false }

// poll records that a poll is about to be sent, and reports whether the chosen fan-out has changed.
func (s *selector) poll(applied, delivered api.Position, now Instant) (changed bool) {
	if now >= s.markedAt+PollEvery {
		s.expected = s.marked
		s.marked, s.markedAt = applied, now
	}
	if now >= s.failedAt+2*patienceMax {
		s.patience = 0
	}
	s.candidates = slices.DeleteFunc(s.candidates, func(c *candidate) bool { return c != s.chosen && now >= c.answered+absentAfter })
	catchingUp := s.expected.After(delivered)
	if better, failover := s.better(now, catchingUp); better != nil {
		if failover {
			s.patience, s.failedAt = min(2*s.patience+patienceMin, patienceMax), now
		}
		s.choose(better)
		changed, s.transfer = true, 0
	}
	if !s.waiting {
		s.waiting, s.waitingSince = true, now
	}
	return changed
}

// better returns the fan-out to switch to, or nil, and whether the chosen fan-out has failed. Latency is ignored while the node
// is catching up, because the load makes whichever fan-out serves the node appear slow, and a new stream would repeat part of the
// work.
func (s *selector) better(now Instant, catchingUp bool) (best *candidate, failed bool) {
	own := s.chosen
	if own == nil {
		return nil, false
	}
	patience := patienceMin + s.patience + s.transfer + 2*own.roundTrip()
	failed = s.waiting && now >= s.waitingSince+patience
	congested := own.promptAt < s.waitingSince && now < own.promptAt+congestedMax
	if !failed && (congested || s.waiting) {
		return nil, false
	}
	for _, c := range s.candidates {
		answers := c != own && c.answered >= s.waitingSince
		fresher := c.currentAt >= own.currentAt+absentAfter
		nearer := !catchingUp && c.isCurrent() && c.isNearerThan(own)
		nearest := best == nil || c.distance() < best.distance()
		if answers && nearest && (failed || fresher || nearer) {
			best = c
		}
	}
	return best, failed
}

// settled reports whether the chosen fan-out answers, its latency is known, and the node has applied no new revision lately.
func (s *selector) settled(applied api.Position) bool {
	return s.chosen != nil && !s.waiting && len(s.chosen.samples) == samplesMax && s.expected == applied
}

// retry returns the interval until the next poll. It is short at first when a poll goes unanswered, and then grows to PollEvery.
func (s *selector) retry(polledAt Instant) Instant {
	if !s.waiting {
		return PollEvery
	}
	return min(max(patienceMin+pollRetry, (polledAt-s.waitingSince)/8), PollEvery)
}

// available returns the name of the chosen fan-out, unless it has been silent for long.
func (s *selector) available(now Instant) string {
	silent := s.waiting && now >= s.waitingSince+absentAfter+s.transfer
	if s.chosen == nil || silent {
		return ""
	}
	return s.chosen.name
}

func (s *selector) roundTrips() map[string]time.Duration {
	all := make(map[string]time.Duration, len(s.candidates))
	for _, c := range s.candidates {
		all[c.name] = time.Duration(c.roundTrip())
	}
	return all
}
