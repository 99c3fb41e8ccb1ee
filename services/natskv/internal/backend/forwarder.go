package backend

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// forwardedBytesMax bounds the unanswered requests of a single sender, each with callBytes of overhead.
	// Large ones may take fair.BurstBytes, if that is more.
	forwardedBytesMax = 64 << 20
	callBytes         = 256
	// submittedMax bounds the calls of a stream that this node has not answered. It is below a sender's share there.
	submittedMax = 4096
	// plainPatience is the patience of plain writes. It is below the time in which a paused publisher misses too many pings,
	// and bounds how late a node that was partitioned can apply a write.
	plainPatience = 30 * time.Second
	// lastAttempt is the time that must be left for an attempt after a refusal.
	lastAttempt = 400 * time.Millisecond
	// retryPause precedes the attempt after a refusal.
	retryPause = 50 * time.Millisecond
	// leaderPoll is how often writes that wait for a leader check whether there is one.
	leaderPoll = 10 * time.Millisecond
)

var (
	errBacklog = api.Errorf(api.KindOverloaded, "this client has more requests waiting for the leader than its share: try again later")
	errNobody  = api.Errorf(api.KindNoLeader, "no node accepted the request: check that a majority of the nodes is running")
	errSilent  = api.Errorf(api.KindTimeout, "no node responded")
)

// forwarder gets calls to the node that answers them: to this one by a function call, and to
// another one over the bus. It repeats them where that is safe, and keeps the order of each stream.
type forwarder struct {
	conn *nats.Conn
	// local submits a call to this node, which may answer before local returns. So mu must not be locked.
	local func(*call) bool
	term  func() uint64
	stamp func() stamp.Stamp
	inbox string
	wake  wait.Signal
	bytes *fair.Pool // of the calls in streams
	// patience is how long a request is repeated after refusals, and waits while there is no leader. By default
	// it is below the five seconds for which most clients wait, so that they get the reason.
	patience time.Duration
	// silence is how long requests wait for a leader that answers nothing. It is above the leader's own timeout.
	silence time.Duration
	// repeatAfter is the least time after which a message is sent to the same leader again.
	repeatAfter time.Duration

	mu       sync.Mutex
	streams  map[streamKey]*stream // those of connections that have unanswered writes
	plain    map[bucketKey]int     // counts the unfinished plain writes
	joined   map[streamKey]*call   // a connection's last write, while that is unfinished and in the shared stream
	outboxes map[string]*outbox    // by principal
	paused   []*stream             // until the next tick
	sent     map[uint64]*message
	lastID   uint64
	answered time.Time     // when a message was last answered
	latency  time.Duration // of recent answers
	led      time.Time     // the last tick at which there was a leader
	// serving is the last term whose leader has acknowledged a write. Before that, it may refuse one
	// message and accept the next.
	serving uint64
}

func newForwarder(conn *nats.Conn, local func(*call) bool, term func() uint64, scale timing.Scale) (*forwarder, error) {
	f := &forwarder{
		conn: conn, local: local, term: term, inbox: nats.NewInbox() + ".", wake: wait.NewSignal(), bytes: fair.NewPool(max(forwardedBytesMax, fair.BurstBytes())),
		patience: 2 * scale.LeaderWait(), silence: 2 * scale.Request(), repeatAfter: 2 * scale.Election(),
		stamp:   func() stamp.Stamp { return stamp.Stamp{} },
		streams: map[streamKey]*stream{}, outboxes: map[string]*outbox{}, sent: map[uint64]*message{},
		plain: map[bucketKey]int{}, joined: map[streamKey]*call{},
	}
	_, err := conn.Subscribe(f.inbox+"*", f.receive)
	return f, err
}

// deadline returns that of a call whose wait begins now.
func (f *forwarder) deadline(plain bool, now time.Time) time.Time {
	if plain {
		return now.Add(max(f.patience, plainPatience))
	}
	return now.Add(f.patience)
}

func (c *call) size() int { return len(c.body) + c.exclusiveBytes + callBytes }

// admit charges a call to its sender, unless that has used its share.
func (f *forwarder) admit(c *call) bool {
	own, ok := f.bytes.Take(c.Sender, int64(c.size()))
	if ok && own > forwardedBytesMax && len(c.body) <= fair.LargeBytes {
		f.bytes.Add(c.Sender, -int64(c.size()))
		return false
	}
	return ok
}

// add appends a call to its stream, and submits it to this node at once if that is possible.
func (f *forwarder) add(c *call) {
	if !f.admit(c) {
		c.fail(errBacklog)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.streamOf(c)
	s.added++
	c.stream, c.number = s, s.added
	s.waiting = append(s.waiting, c)
	if !s.scheduled && s.maySubmit() {
		s.scheduled = true
		f.submit(s)
		s.scheduled = false
	}
	f.schedule(s)
}

// submit passes waiting calls to this node for as long as it takes them. The caller has set
// s.scheduled. mu is locked, and is unlocked meanwhile.
func (f *forwarder) submit(s *stream) {
	waited := s.throttled
	s.throttled = false
	for s.maySubmit() {
		// A node without a leader takes writes too, but would refuse these.
		if s.waiting[0].ordered() && f.term() == 0 {
			return
		}
		if s.throttled = !s.fitsNode(); s.throttled {
			return
		}
		c := s.start(true)
		if waited && !c.retried { // the time in a queue that moves does not count
			c.deadline = f.deadline(c.Plain, time.Now())
		}
		f.mu.Unlock()
		taken := f.local(c)
		f.mu.Lock()
		if !taken {
			s.undoStart(c)
			return
		}
	}
}

// schedule must be called after every change of a stream. mu is locked.
func (f *forwarder) schedule(s *stream) {
	resumes := s.throttled && s.maySubmit() && s.fitsNode()
	switch {
	case s.scheduled || (s.pending > 0 && !resumes && (s.local || !s.maySend(f.term()))):
	case s.empty():
		if f.streams[s.key] == s {
			delete(f.streams, s.key)
		}
	case len(s.refused) > 0:
		s.scheduled = true
		f.paused = append(f.paused, s)
		f.wake.Notify()
	case s.blocked():
	case s.waiting[0].exclusive != nil:
		s.scheduled, s.exclusive = true, true
		go f.runExclusive(s.start(true))
	default:
		s.scheduled = true
		box := f.outboxOf(s.principal)
		box.ready = append(box.ready, s)
		f.wake.Notify()
	}
}

// runExclusive runs the function of a call whose turn has come.
func (f *forwarder) runExclusive(c *call) {
	r := c.Request
	r.inTurn = true
	c.done(c.exclusive(r))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end(c)
	s, now := c.stream, time.Now()
	for _, later := range s.waiting {
		later.deadline = f.deadline(later.Plain, now)
	}
	s.pending, s.scheduled, s.exclusive = 0, false, false
	f.schedule(s)
}

// checkOrder returns an error instead of acknowledging a write that was applied out of order. mu is locked.
func (c *call) checkOrder(reply *nats.Msg) *api.Error {
	s := c.stream
	// Without an earlier attempt, a duplicate is the client's own, and has the revision of its original.
	if !c.ordered() || (s.local && !c.retried) || (!c.unknown && reply.Header[api.HeaderDuplicate] != nil) {
		return nil
	}
	var written kvpb.BucketWriteResponse
	if Decode(reply, nil, &written) == nil && !s.acknowledge(c, written.Revision) {
		return errOvertaken
	}
	return nil
}

// settle takes the outcome of an attempt: a reply, or the error e if there is none.
func (f *forwarder) settle(c *call, reply *nats.Msg, e *api.Error) {
	if e == nil {
		e = api.ParseError(reply.Header, reply.Data)
	}
	again := e != nil && c.mayRepeat(e)
	if s := c.stream; s != nil {
		f.mu.Lock()
		s.pending--
		if e == nil {
			e = c.checkOrder(reply)
		}
		if e == nil && c.ordered() {
			f.serving = max(f.serving, c.term)
		}
		if s.throttled && !again {
			f.answered = time.Now()
		}
		if again {
			c.refusal = e
			s.refused = append(s.refused, c)
		} else {
			s.ended = max(s.ended, c.number)
			f.end(c)
		}
		f.schedule(s)
		f.mu.Unlock()
	} else if again { // this node has refused the first attempt
		c.refusal = e
		f.pause(c)
	}
	switch {
	case again:
	case e != nil:
		c.fail(e)
	default:
		c.done(reply, nil)
	}
}

// mayRepeat reports whether another attempt is safe and may help. An overloaded node is left alone, unless
// that would lose a write which no rate limit has refused.
func (c *call) mayRepeat(e *api.Error) bool {
	if c.Subject == api.SubjectBucketPurge && removals.Refused(e) { // the caller must limit the purge before it waits
		return false
	}
	unsafe := c.Write && c.MsgID == "" && e.Kind.Unknown()
	shed := e.Kind == api.KindOverloaded && (!c.Plain || e.RetryAfter > 0)
	return e.Kind.Retryable() && !shed && !unsafe && time.Until(c.deadline) >= lastAttempt
}

// pause gives a refused call that has no stream a stream of its own.
func (f *forwarder) pause(c *call) {
	if !f.admit(c) {
		c.fail(errBacklog)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	c.stream, c.number = &stream{principal: c.Principal, refused: []*call{c}}, 1
	f.schedule(c.stream)
}

func (f *forwarder) run(ctx context.Context) {
	var tick, poll <-chan time.Time // nil while nothing waits
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-poll:
			poll = nil
		case now := <-tick:
			tick = nil
			f.repeat(now)
			f.resume(now)
		}
		for _, m := range f.dispatch() {
			f.send(m)
		}
		if f.bytes.Used() == 0 {
			continue
		}
		if tick == nil {
			tick = time.After(retryPause)
		}
		if poll == nil && f.term() == 0 {
			poll = time.After(leaderPoll)
		}
	}
}

// resume ends the pause of the refused calls, and fails the calls that cannot be attempted any more.
func (f *forwarder) resume(now time.Time) {
	var failed []*call
	f.mu.Lock()
	for _, s := range f.paused {
		for _, c := range s.refused {
			c.retried = true
			c.unknown = c.unknown || c.refusal.Kind.Unknown()
		}
		failed = append(failed, s.requeue()...)
		s.scheduled = false
		f.schedule(s)
	}
	f.paused = nil
	if f.term() != 0 {
		f.led = now
	}
	// The time in a queue that moves does not count, and a short election does not stop the queue.
	if leaderless := now.Sub(f.led) > f.patience; leaderless || now.Sub(f.answered) > f.silence {
		cutoff := now
		if !leaderless {
			cutoff = now.Add(f.patience - f.silence)
		}
		for _, s := range f.streams {
			failed = append(failed, s.expire(cutoff)...)
		}
		for _, box := range f.outboxes {
			for _, s := range box.ready {
				failed = append(failed, s.expire(cutoff)...)
			}
		}
	}
	for _, c := range failed {
		f.end(c)
		f.schedule(c.stream)
	}
	f.mu.Unlock()
	for _, c := range failed {
		c.fail(cmp.Or(c.refusal, errNobody))
	}
}

// expire removes the waiting calls whose deadline precedes cutoff.
func (s *stream) expire(cutoff time.Time) (expired []*call) {
	s.waiting = slices.DeleteFunc(s.waiting, func(c *call) bool {
		if cutoff.After(c.deadline) && !s.exclusive {
			expired = append(expired, c)
			return true
		}
		return false
	})
	return expired
}
