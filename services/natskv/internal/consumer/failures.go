package consumer

import (
	"time"

	"github.com/kvorum/kvorum/libs/shared/fair"
)

// failureKept is how long a client has to ask for the replacement of a failed consumer.
const failureKept = 30 * time.Second

// afterLimit is the value of failureKey.start for a watch that was ended because it exceeded its user's limit of watches.
const afterLimit = -1

// failureKey selects the requests that must fail because an earlier consumer or request has failed. Such records are needed
// because the protocol has no message that tells a client why its watch ends. The client creates a replacement consumer, which
// may be unable to detect the cause itself. There are four kinds of key:
//
//   - A consumer's identity and a start of 0 select the next replacement of a watch that met an entry too
//     large for its link. The first page of the replacement may end before that entry.
//   - An identity and a start sequence select every retry of a watch that resumed after a revision of
//     another store. This store may reach that revision meanwhile.
//   - An identity and afterLimit select the replacements of a watch that its user's limit has ended. They
//     are refused while there is no room.
//   - The digest of an ID selects the deletion of a consumer that a pull has not found: see Set.Delete.
type failureKey struct {
	identity digest
	start    int64
}

// failure is a recorded error. It expires at the time at plus failureKept, and counts toward the share of sender until then.
type failure struct {
	err    error
	at     time.Time
	sender fair.Sender
}

// recordFailure remembers an error for a key, unless the sender has used up its share of such records.
func (s *Set) recordFailure(sender fair.Sender, key failureKey, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetFailure(key)
	_, ok := s.failures.Take(sender, 1)
	if ok {
		s.failed[key] = failure{err, time.Now(), sender}
	}
}

// forgetFailure removes the record for a key, if there is one. s.mu is locked.
func (s *Set) forgetFailure(key failureKey) {
	f, ok := s.failed[key]
	if ok {
		s.failures.Add(f.sender, -1)
		delete(s.failed, key)
	}
}

// earlierFailure returns the recorded error for a new consumer, or nil. s.mu is locked.
func (s *Set) earlierFailure(c *consumer) error {
	if len(s.failed) == 0 || c.config.StartSequence == 0 {
		return nil
	}
	key := failureKey{c.identity, c.config.StartSequence}
	f, ok := s.failed[key]
	if ok {
		s.failed[key] = failure{f.err, time.Now(), f.sender} // the record stays while the client retries
		return f.err
	}
	key.start = 0
	defer s.forgetFailure(key) // an error with a start of 0 is passed to only one replacement
	return s.failed[key].err
}
