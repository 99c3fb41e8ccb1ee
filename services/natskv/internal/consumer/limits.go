package consumer

import (
	"sync/atomic"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// graceAudits is for how many rounds of Set.audit a consumer may stay above its user's limit of watches. That is longer than
	// the node needs to close the user's dead connections.
	graceAudits = 10
	// overLimitMax bounds the consumers that an account may start above its limit of watches, as replacements for consumers that
	// have ended.
	overLimitMax = 64
)

// Limits limits the watches of users.
type Limits interface {
	// AdmitWatch counts a watch toward its user's limit until release is called, or refuses it. end is called if the limit is
	// lowered and no longer has room for the watch.
	AdmitWatch(principal, connection string, end func(error)) (release func(), err error)
}

// watchCount records whether a consumer holds one of the slots that its user's limit of watches allows. The code calls such a
// slot a place.
//
// Clients list a bucket with a consumer, and treat the end of the consumer as the end of the list: nats.go returns the keys that
// it has, without an error. So the limit never ends a consumer that may be a listing, and never refuses the replacement consumer
// with which a client continues a listing. Such a consumer runs above the limit, and takes a slot as soon as one is free. If no
// slot becomes free, the consumer ends graceAudits rounds of Set.audit after it has sent its initial entries.
type watchCount struct {
	// listed is set once the consumer has sent its initial entries. From then on, ending the consumer cannot cut a listing of
	// keys short.
	listed atomic.Bool

	// The set's mutex guards the remaining fields.

	// releasePlace frees the consumer's slot in its user's limit of watches. Invariant: it is nil exactly while the consumer
	// counts in Set.overLimit.
	releasePlace func()
	// auditsWithoutPlace counts the rounds of Set.audit that have found no free slot in the user's limit for this consumer, since
	// the consumer may be ended.
	auditsWithoutPlace int
}

// countAsWatch counts a new consumer toward its user's limit of watches. If the limit is reached, a consumer that replaces an
// earlier one may run above the limit, and any other consumer is refused. A replacement is recognized by its start sequence. s.mu
// is locked.
func (s *Set) countAsWatch(c *consumer) error {
	err := s.takePlace(c)
	_, wasEnded := s.failed[c.overLimitKey()]
	switch {
	case err == nil:
		return nil
	case c.config.Durable != "" || c.config.StartSequence == 0 || wasEnded:
		return err
	case s.overLimit[c.id.Account] >= overLimitMax: // after this error, clients try again
		return jsapi.Unavailable.Errorf("%v", err)
	}
	s.overLimit[c.id.Account]++
	return nil
}

// takePlace asks the node for a slot in the limit of watches of the consumer's user. s.mu is locked.
func (s *Set) takePlace(c *consumer) error {
	release, err := s.Node.AdmitWatch(c.principal, fair.Inbox(c.reply), func(error) { s.losePlace(c) })
	if err != nil {
		return jsapi.TooManyConsumers.Errorf("maximum consumers limit reached: %v", err)
	}
	c.releasePlace, c.auditsWithoutPlace = release, 0
	return nil
}

// losePlace records that a consumer now runs above its user's limit of watches, because the limit was lowered.
func (s *Set) losePlace(c *consumer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID[c.id] == c {
		c.releasePlace = nil
		s.overLimit[c.id.Account]++
	}
}

// uncountWatch undoes countAsWatch for a consumer that ends. s.mu is locked.
func (s *Set) uncountWatch(c *consumer) {
	if c.releasePlace != nil {
		c.releasePlace()
		return
	}
	s.leaveOverLimit(c)
}

func (s *Set) leaveOverLimit(c *consumer) {
	s.overLimit[c.id.Account]--
	if s.overLimit[c.id.Account] == 0 {
		delete(s.overLimit, c.id.Account)
	}
}

// auditPlace tries to find a slot for a consumer that runs above its user's limit of watches. It returns an error if the consumer
// must end.
func (s *Set) auditPlace(c *consumer) error {
	err := s.retryPlace(c)
	if err != nil { // the client learns the reason when it asks for a replacement
		s.recordFailure(c.sender, c.overLimitKey(), err)
	}
	return err
}

// retryPlace asks the node again for a slot for a consumer that runs above its user's limit of watches. It returns the node's
// refusal once auditsWithoutPlace has reached graceAudits.
func (s *Set) retryPlace(c *consumer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.releasePlace != nil || s.byID[c.id] != c {
		return nil
	}
	err := s.takePlace(c)
	switch {
	case err == nil:
		s.leaveOverLimit(c)
	case c.config.Durable != "" || c.listed.Load():
		c.auditsWithoutPlace++
	}
	if c.auditsWithoutPlace < graceAudits {
		return nil
	}
	return err
}

// overLimitKey returns the key in Set.failed that marks this consumer as ended by its user's limit of watches. The consumers with
// which its client replaces it have the same key.
func (c *consumer) overLimitKey() failureKey {
	return failureKey{identity: c.identity, start: afterLimit}
}
