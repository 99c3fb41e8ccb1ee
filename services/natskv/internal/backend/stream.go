package backend

// stream is a queue that keeps the KeyValue writes of one client connection in order. Backend.mu guards it.
//
// The node's relay keeps the order in which it gets a connection's writes. So a write waits here only for a function of
// Backend.Exclusively, or for writes in another stream (see barrier.go).
type stream struct {
	key streamKey
	// last is the stream's newest call, and severalBuckets says whether an earlier call was for another bucket.
	last           *call
	severalBuckets bool
	waiting        []*call // the calls that have not begun, in order
	pending        int     // counts the calls that have begun and not ended
	advancing      bool    // a goroutine is in Backend.advance
	exclusive      bool    // a function of Backend.Exclusively is running
}

// streamKey identifies a connection by the inbox of its requests. The inbox is empty for the stream that a principal's writes
// without a reply subject share: see barrier.go.
type streamKey struct{ principal, inbox string }

// hasNext reports whether the first waiting call may begin.
func (s *stream) hasNext() bool {
	return len(s.waiting) > 0 && !s.exclusive && !s.blocked() && (s.waiting[0].exclusive == nil || s.pending == 0)
}

// add appends a call to its stream, and begins it at once if that is possible.
func (b *Backend) add(c *call) {
	if !b.admit(c) {
		c.fail(errBacklog)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.streamOf(c)
	c.stream, s.waiting = s, append(s.waiting, c)
	if !s.advancing {
		s.advancing = true
		b.advance(s)
	}
}

// advance begins the waiting calls of a stream for as long as it may. The caller has set s.advancing and holds mu, which advance
// releases meanwhile, because the node may answer at once.
func (b *Backend) advance(s *stream) {
	for s.hasNext() {
		c := s.waiting[0]
		s.waiting[0], s.waiting = nil, s.waiting[1:]
		s.pending++
		if c.exclusive != nil {
			s.exclusive = true
			go b.runExclusive(c)
			break
		}
		b.mu.Unlock()
		b.attempt(c)
		b.mu.Lock()
	}
	s.advancing = false
	b.schedule(s)
}

// schedule must be called after every change that may let a stream advance, or leave it empty. mu is locked. The stream advances on
// a goroutine of its own, because the caller may be the node's applier.
func (b *Backend) schedule(s *stream) {
	switch {
	case s.advancing:
	case s.hasNext():
		s.advancing = true
		go func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.advance(s)
		}()
	case s.pending == 0 && len(s.waiting) == 0:
		delete(b.streams, s.key)
	}
}

func (b *Backend) runExclusive(c *call) {
	r := c.Request
	r.inTurn = true
	c.done(c.exclusive(r))
	b.leave(c)
}

// leave takes a call that has ended out of its stream.
func (b *Backend) leave(c *call) {
	b.release(c)
	b.mu.Lock()
	defer b.mu.Unlock()
	s := c.stream
	s.pending, s.exclusive = s.pending-1, false
	b.end(c)
	b.schedule(s)
}
