// Package feedstate contains the rules for following committed revisions, as a
// state machine without I/O: which node to ask for what and when, and whether
// an answer continues the previous ones. Package feed drives it with NATS, the
// simulator with its own network.
//
// The pages that it accepts continue one another: their events are in order and
// after everything accepted earlier, and through never goes back. It never
// stops asking.
package feedstate

import (
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ErrDiscontinuous says that a node's page does not continue the one before.
var ErrDiscontinuous = errors.New("feed: a page does not continue the previous one")

const (
	// pageBytes is how much one page is asked to hold. While pages are late, that halves down to pageBytesMin.
	pageBytes    = 1 << 20
	pageBytesMin = 32 << 10
	// pollWait is how long a node waits for something new. A request to a node that
	// dies is given up after it, unless Again comes before.
	pollWait = 2 * time.Second
	// graceMin and graceMax bound how much longer than the wait an answer may
	// take; it doubles each time it was too short.
	graceMin = 200 * time.Millisecond
	graceMax = 10 * time.Second
	// pauseMin and pauseMax bound the pause after nobody has answered.
	pauseMin = 5 * time.Millisecond
	pauseMax = 500 * time.Millisecond
)

// State is one following. It is not safe for concurrent use.
type State struct {
	after          api.Position
	pageBytes      int64
	other          bool          // the first choice did not answer: the second is next
	grace          time.Duration // see graceMin
	pause          time.Duration // the next one, when nobody has answered
	graces, pauses wait.Backoff  // what grace and pause become next
	owed           time.Duration // the least pause before the next question
	spent          bool          // nobody has answered
}

// New follows what comes after a position.
func New(after api.Position) *State {
	s := &State{after: after, pageBytes: pageBytes}
	s.Again()
	return s
}

// Question is what to ask next.
type Question struct {
	Pause    time.Duration // before it is asked
	First    bool          // the first choice is asked, else the second
	Request  *kvpb.FeedRequest
	Patience time.Duration // how long an answer may take
}

// Next gives the next question, one at a time. After it comes Failed or Take.
// jitter gives a number from 0 to below n.
func (s *State) Next(jitter func(n int64) int64) Question {
	q := Question{Pause: s.owed, First: !s.other, Patience: pollWait + s.grace, Request: &kvpb.FeedRequest{
		After: position.Wire(s.after), MaxBytes: s.pageBytes, WaitMillis: pollWait.Milliseconds(),
	}}
	if s.spent {
		q.Pause = s.pause/2 + time.Duration(jitter(int64(s.pause)))
		s.pause = s.pauses.Next()
	}
	s.owed, s.spent = 0, false
	return q
}

// Failed takes that there was no answer, late if it did not come in time, or a
// refusal other than compacted, which ends the following.
func (s *State) Failed(late bool) {
	if late {
		if s.grace > graceMin { // not for a single lost request
			s.pageBytes = max(s.pageBytes/2, pageBytesMin)
		}
		s.grace = s.graces.Next()
	}
	s.spent = s.other
	s.other = !s.other
}

// Again takes that the question under way was given up.
func (s *State) Again() {
	s.graces, s.pauses = wait.Backoff{First: graceMin, Max: graceMax}, wait.Backoff{First: pauseMin, Max: pauseMax}
	s.other, s.grace, s.pause = false, s.graces.Next(), s.pauses.Next()
}

// Restart goes on from another position: what followed is compacted.
func (s *State) Restart(after api.Position) { *s = *New(after) }

// Lost tells that nobody has answered for some time.
func (s *State) Lost() bool { return s.pause >= pauseMax }

// Take takes a page that came after a time, checks that it continues what was
// taken, and makes its through good for a page that brings nothing. The error is
// ErrDiscontinuous, which is a bug of the node that answered.
func (s *State) Take(page *kvpb.FeedResponse, took time.Duration) error {
	s.Again()
	if took > pollWait+graceMin { // the next page may take as long
		s.graces.AtLeast(2 * (took - pollWait))
		s.grace = s.graces.Next()
	} else if took < pollWait/4 {
		s.pageBytes = min(2*s.pageBytes, pageBytes)
	}
	if len(page.Events) == 0 && took < pollWait/4 {
		s.owed = pauseMin // the node did not wait, perhaps because it stops
	}
	at := s.after
	for _, e := range page.Events {
		p := position.Of(e)
		if !p.After(at) {
			return fmt.Errorf("%w: node %s returned %v after %v", ErrDiscontinuous, page.Node, p, at)
		}
		at = p
	}
	through := position.Clamped(page.Through)
	if n := len(page.Events); n > 0 {
		if at.After(through) {
			return fmt.Errorf("%w: node %s returned %v in a page that ends at %v", ErrDiscontinuous, page.Node, at, through)
		}
		if page.Events[n-1].Last {
			at = api.End(at.Revision)
		}
	}
	if through.After(at) {
		at = through
	}
	s.after = at
	page.Through = position.Wire(at) // a node that lags behind says less
	return nil
}
