package consumer

import (
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
)

// failureKept is how long a client has to ask for the replacement of a failed consumer.
const failureKept = 30 * time.Second

// failureKey selects the consumers that fail because an earlier one did. They could not detect the
// cause themselves:
//
//   - Without start, the next replacement of a watch that met an entry too large for its link. Its
//     first page may end before that entry.
//   - With start, every retry of a watch that resumed after a revision of another store. This store
//     may have reached that revision meanwhile.
//   - With the digest of an ID, the deletion of a consumer that a pull has missed.
//   - With a start of -1, the replacements of a watch that its user's limit has ended, while there is no room.
type failureKey struct {
	identity digest
	start    int64
}

type failure struct {
	err    error
	at     time.Time
	sender fair.Sender
}

func (s *Set) recordFailure(sender fair.Sender, key failureKey, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetFailure(key)
	if _, ok := s.failures.Take(sender, 1); ok {
		s.failed[key] = failure{err, time.Now(), sender}
	}
}

// forgetFailure needs s.mu locked.
func (s *Set) forgetFailure(key failureKey) {
	if f, ok := s.failed[key]; ok {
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
	if f, ok := s.failed[key]; ok {
		s.failed[key] = failure{f.err, time.Now(), f.sender}
		return f.err
	}
	key.start = 0
	defer s.forgetFailure(key)
	return s.failed[key].err
}
