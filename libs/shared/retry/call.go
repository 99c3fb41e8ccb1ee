// Package retry implements the rules of libs/api/RETRIES.md: when a client repeats a request, when it leaves a silent connection,
// and how large its pages are. It does no I/O and reads no clock, and its randomness comes from a seed. The Go client's package
// transport carries out its decisions.
package retry

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// Quick and Slow are intervals between attempts. Quick is the shortest interval, so that a request which was lost in a
	// leader's failure is delayed by only a fraction of a second. Slow is longer than the time for which a node holds a request
	// while it waits for a leader.
	Quick = 200 * time.Millisecond
	Slow  = 2500 * time.Millisecond
	// MinTimeout is the least time that a node gets for an attempt, unless the call ends sooner.
	MinTimeout = 5 * time.Second
	// Window is how long a write may be repeated after an attempt that may have taken effect. It leaves the last attempt 3 s to
	// reach the Raft log while the cluster certainly still remembers the write's message id, and so detects the duplicate.
	Window = api.DedupMinMillis*time.Millisecond - 3*time.Second
	// Never is later than any deadline, but small enough that adding to it does not overflow.
	Never time.Duration = math.MaxInt64 / 2

	// After a node has refused a request, the client pauses. The pauses double, starting at FirstPause. While there is no leader
	// they are limited to NoLeaderPause, because an election takes a fraction of a second. Otherwise they are limited to
	// BusyPause, because a full queue needs longer to drain.
	FirstPause      = 5 * time.Millisecond
	NoLeaderPause   = 80 * time.Millisecond
	BusyPause       = time.Second
	overloadedPause = 100 * time.Millisecond

	// answerTime is the least time that a call must have left for another attempt. An attempt without an answer would make the
	// call's outcome unknown.
	answerTime = 50 * time.Millisecond
)

// Policy says how one request is repeated.
type Policy struct {
	// The repeat interval doubles from Interval to Longest.
	Interval, Longest time.Duration
	// Wait is how long the server may hold the request on purpose, as for a lock or a long poll.
	Wait time.Duration
	// Write marks a write, which may be repeated only for the duration Window after an attempt that may have taken effect.
	Write bool
	// Once forbids a repeat after an attempt that may have taken effect.
	Once bool
	// Attempts, unless it is 0, limits the number of attempts. With such a limit, a request that a node has refused is not
	// repeated.
	Attempts int
}

// FirstPing returns how long the client waits for the first attempt's answer before it pings the server.
func (p Policy) FirstPing() time.Duration { return p.Wait + beforePing(p.Interval) }

// Timeout is the Request-Timeout of the first attempt.
func (p Policy) Timeout() time.Duration {
	if p.Once { // the caller checks for the effect after one interval
		return p.Wait + p.Interval
	}
	return p.Wait + max(2*p.Interval, MinTimeout)
}

func beforePing(interval time.Duration) time.Duration { return min(interval/2, time.Second) }

// Failure is a temporary failure of an attempt.
type Failure struct {
	Kind       api.Kind
	RetryAfter time.Duration
	Unknown    bool // the attempt may have taken effect
	Moved      bool // the attempt's connection broke
}

// Action is what the owner of a Call has to do next.
type Action int

// The actions of a call.
const (
	Wait   Action = iota // wait for an answer or a pong, at most until Step.Until
	Ping                 // ping the server, and call Pong when it answers
	Send                 // send another attempt
	GiveUp               // end the call before its deadline
)

// Step is an Action with its arguments.
type Step struct {
	Action  Action
	Until   time.Duration // for Wait
	Attempt int           // for Send: the attempt's number
	Timeout time.Duration // for Send: the attempt's Request-Timeout
	Lost    bool          // the newest attempt is overdue, although the connection works
}

// phase is the state of a call's newest attempt. While there is no answer, the attempt advances through the phases from sent to
// overdue. On the way, the client pings the server twice, to tell a slow connection from a lost request.
type phase int

const (
	sent        phase = iota
	uploading         // the first ping is in flight: the request may not have arrived
	arrived           // the server has the request
	downloading       // the second ping is in flight: the reply may still arrive before the pong
	overdue
	refused
)

// Call decides when the attempts of one request are sent. All times are measured from the first attempt, which has the number 1.
// The code that sends the attempts ends the call at its deadline, or at the first definite answer.
type Call struct {
	policy   Policy
	random   *rand.Rand
	pauses   wait.Backoff
	interval time.Duration
	timeout  time.Duration // the Request-Timeout of the next attempt
	phase    phase
	due      time.Duration // when the phase ends; Never while a ping is in flight
	pinged   time.Duration // when the last Ping was returned
	newest   int
	expires  time.Duration         // when the node stops working on the newest attempt
	open     map[int]time.Duration // when each unanswered attempt was sent
	unknown  time.Duration         // when the oldest attempt that ended with an unknown outcome was sent, or Never
	last     Failure
}

// Start returns a call whose first attempt has been sent.
func Start(p Policy, seed uint64) *Call {
	return &Call{
		policy: p, random: rand.New(rand.NewPCG(seed, 0)), pauses: wait.Backoff{First: FirstPause, Max: BusyPause},
		interval: p.Interval, timeout: p.Timeout(), due: p.FirstPing(),
		newest: 1, expires: p.Timeout(), open: map[int]time.Duration{1: 0}, unknown: Never,
	}
}

// Next returns what to do now. Call it again after every action, and after every call of Pong, Failed or Inconclusive.
func (c *Call) Next(now, deadline time.Duration) Step {
	switch {
	case len(c.open) == 0 && c.hopeless(now, deadline):
		return Step{Action: GiveUp}
	case now < c.due:
		return Step{Until: c.due}
	case c.phase == sent, c.phase == arrived:
		c.phase, c.due, c.pinged = c.phase+1, Never, now
		return Step{Action: Ping}
	}
	lost := c.phase == overdue
	switch {
	case c.exhausted(), c.outlived(now) && now >= c.expires && lost:
		return Step{Action: GiveUp, Lost: lost}
	case c.outlived(now): // an attempt that was already sent can still be answered
		c.phase, c.due = arrived, max(now, c.expires)
		return Step{Until: c.due, Lost: lost}
	case c.tooLate(now, deadline):
		return Step{Until: deadline, Lost: lost}
	case lost:
		c.interval = min(2*c.interval, c.policy.Longest)
		c.timeout = max(c.timeout, c.policy.Wait+2*c.interval)
	}
	timeout := min(c.timeout, deadline-now)
	c.newest++
	c.open[c.newest], c.expires = now, now+timeout
	c.phase, c.due = sent, now+c.policy.Wait+beforePing(c.interval)
	return Step{Action: Send, Attempt: c.newest, Timeout: timeout, Lost: lost}
}

// hopeless reports whether no further attempt will be sent.
func (c *Call) hopeless(now, deadline time.Duration) bool {
	return c.exhausted() || c.outlived(now) || (c.last.RetryAfter > 0 && c.due+answerTime >= deadline)
}

func (c *Call) exhausted() bool {
	limit := c.policy.Attempts
	return (c.policy.Once && c.MayHaveTakenEffect()) || (limit > 0 && (c.newest >= limit || c.phase == refused))
}

// outlived reports whether the store may have forgotten the message id of an attempt that took effect.
func (c *Call) outlived(now time.Duration) bool {
	oldest := c.unknown
	for _, at := range c.open {
		oldest = min(oldest, at)
	}
	return c.policy.Write && now-oldest > Window
}

// tooLate reports whether the answer to another attempt could miss the deadline. A node without a leader holds an attempt for
// most of the attempt's timeout. Sending one would then turn a call that is known to have had no effect into a call with an
// unknown outcome.
func (c *Call) tooLate(now, deadline time.Duration) bool {
	if c.last.Kind == api.KindNoLeader && c.unknown == Never {
		return deadline-now < min(2*Quick, now/4)
	}
	return deadline-now < min(answerTime, now/4)
}

// Pong records the answer to the last Ping.
func (c *Call) Pong(now time.Duration) {
	switch c.phase {
	case uploading:
		c.expires += now - c.pinged // the node's timeout starts when the request arrives
		c.phase, c.due = arrived, now+c.interval-beforePing(c.interval)
	case downloading:
		c.phase, c.due = overdue, now+AfterPong(now-c.pinged)
	}
}

// AfterPong returns how long to keep waiting for a reply after a pong, given the pong's round-trip time. A reply that arrived
// first may still be queued, because NATS libraries deliver pongs sooner than messages.
func AfterPong(took time.Duration) time.Duration { return min(took, time.Second) }

// Failed records the failure of an attempt that was unanswered so far. Only a failure of the newest attempt leads to a repeat.
func (c *Call) Failed(now time.Duration, attempt int, f Failure) {
	if f.Unknown {
		c.unknown = min(c.unknown, c.open[attempt])
	}
	delete(c.open, attempt)
	c.last = f
	if f.Kind == api.KindTimeout && !f.Moved {
		c.timeout = max(c.timeout, min(2*c.timeout, api.MaxWaitMillis*time.Millisecond))
	}
	if attempt != c.newest {
		return
	}
	longest := BusyPause
	switch {
	case f.Moved:
		c.interval, longest = c.policy.Interval, FirstPause
	case f.Kind == api.KindNoLeader, f.Kind == api.KindUnavailable:
		longest = NoLeaderPause
	case f.Kind == api.KindOverloaded:
		c.pauses.AtLeast(overloadedPause)
		c.interval = min(2*c.interval, c.policy.Longest)
	}
	pause := min(c.pauses.Next(), longest)
	c.phase, c.due = refused, now+max(pause/2+c.upTo(pause/2), f.RetryAfter+c.upTo(f.RetryAfter/4))
}

func (c *Call) upTo(d time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(max(d, 0)) + 1))
}

// Inconclusive records a reply that ends the repeats, although another unanswered attempt may still bring a better reply. Such a
// reply is either a success without its results, or a refusal that says nothing about the other attempts. The call then sends no
// more attempts, and gives up when no more replies can be expected.
func (c *Call) Inconclusive(now time.Duration, attempt int) {
	delete(c.open, attempt)
	c.newest++ // no unanswered attempt is the newest now, so no failure leads to a repeat
	c.policy.Attempts, c.phase, c.due = 1, arrived, now+Slow
}

// MayHaveTakenEffect reports whether any attempt is still unanswered, or has ended with an unknown outcome.
func (c *Call) MayHaveTakenEffect() bool { return len(c.open) > 0 || c.unknown != Never }

// UncertainSince returns the time of the oldest attempt that may have taken effect, or Never. It ignores the newest attempt while
// that attempt is unanswered.
func (c *Call) UncertainSince() time.Duration {
	oldest := c.unknown
	for attempt, at := range c.open {
		if attempt != c.newest {
			oldest = min(oldest, at)
		}
	}
	return oldest
}
