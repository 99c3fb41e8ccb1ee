package backend

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// forwardedBytesMax bounds the bytes of a single sender's unanswered requests, each counted with callBytes of overhead. Large
	// requests may use up to fair.BurstBytes, if that is more.
	forwardedBytesMax = 64 << 20
	callBytes         = 256
	// submittedMax bounds the calls of a stream that are submitted to this node and not yet answered. It is below the node's
	// limit for one sender.
	submittedMax = 4096
	// plainPatience replaces forwarder.patience for writes with Request.Plain, which have no reply subject. Their publisher may
	// be paused meanwhile, so plainPatience is shorter than the time after which a paused connection has missed too many pings.
	// It also bounds how late a node that was partitioned can apply a write.
	plainPatience = 30 * time.Second
	// lastAttempt is the time that must be left until a call's deadline for the call to be retried after a refusal.
	lastAttempt = 400 * time.Millisecond
	// retryPause is the delay before a refused call is retried.
	retryPause = 50 * time.Millisecond
	// leaderPoll is how often writes that wait for a leader check whether there is one.
	leaderPoll = 10 * time.Millisecond
)

var (
	errBacklog = api.Errorf(api.KindOverloaded, "this client has more requests waiting for the leader than its share: try again later")
	errNobody  = api.Errorf(api.KindNoLeader, "no node accepted the request: check that a majority of the nodes is running")
	errSilent  = api.Errorf(api.KindTimeout, "no node responded")
)

// forwarder delivers calls to the node that answers them: to this node by a function call, and to another node over the bus. It
// retries calls where that is safe, and keeps the writes of each connection in order (see the type stream).
type forwarder struct {
	conn *nats.Conn
	// local submits a call to this node, which may answer before local returns. So mu must not be locked.
	local func(*call) bool
	term  func() uint64
	stamp func() stamp.Stamp
	inbox string
	wake  wait.Signal
	bytes *fair.Pool // the size of each sender's calls in streams
	// patience is how long a request is retried after refusals, or waits for a leader. By default it is below the five seconds
	// for which most clients wait, so that they get an error with the reason instead of a timeout.
	patience time.Duration
	// silence is how long requests wait for a leader that sends no replies at all. It is longer than the leader's own timeout for
	// a request.
	silence time.Duration
	// repeatAfter is the least time after which a message is sent to the same leader again.
	repeatAfter time.Duration

	mu       sync.Mutex
	streams  map[streamKey]*stream // the streams of connections that have unanswered writes
	plain    map[bucketKey]int     // counts the unfinished writes without a reply subject
	joined   map[streamKey]*call   // a connection's last write, while that is unfinished and in the shared stream
	outboxes map[string]*outbox    // by principal
	paused   []*stream             // streams whose refused calls are retried at the next tick
	sent     map[uint64]*message
	lastID   uint64
	answered time.Time     // when a message was last answered
	latency  time.Duration // a moving average of the time to a reply
	led      time.Time     // the last tick at which there was a leader
	// serving is the last term whose leader has acknowledged a write. Until the leader of a term has done so, a stream sends it
	// only one message at a time, because a new leader may refuse one message and accept the next.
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

// deadline returns the deadline of a call that begins to wait at now.
func (f *forwarder) deadline(plain bool, now time.Time) time.Time {
	if plain {
		return now.Add(max(f.patience, plainPatience))
	}
	return now.Add(f.patience)
}

func (c *call) size() int { return len(c.body) + c.exclusiveBytes + callBytes }

// admit charges a call's bytes to its sender. It reports false, and charges nothing, if the sender has used up its share.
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

// submit passes the waiting calls of a stream to this node, for as long as the node accepts them. The caller has set s.scheduled
// and holds mu. submit releases mu during each call of f.local.
func (f *forwarder) submit(s *stream) {
	waited := s.throttled
	s.throttled = false
	for s.maySubmit() {
		// A node without a leader would take the write, but then refuse it, because the write must keep its order. So keep it
		// waiting.
		if s.waiting[0].ordered() && f.term() == 0 {
			return
		}
		if s.throttled = !s.fitsNode(); s.throttled {
			return
		}
		c := s.start(true)
		if waited && !c.retried { // waiting in a queue that makes progress does not count toward the deadline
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

// schedule decides what a stream does next. It must be called after every change of a stream. The caller holds mu.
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

// runExclusive runs the function of a call from Backend.Exclusively, once the earlier calls of its stream have ended.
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
	// Some writes need no check. For example, if the forwarder made no earlier attempt, a duplicate comes from the client's own
	// retry, and has the old revision of the original write.
	if !c.ordered() || (s.local && !c.retried) || (!c.unknown && reply.Header[api.HeaderDuplicate] != nil) {
		return nil
	}
	var written kvpb.BucketWriteResponse
	if Decode(reply, nil, &written) == nil && !s.acknowledge(c, written.Revision) {
		return errOvertaken
	}
	return nil
}

// settle handles the outcome of an attempt: a reply, or the error e if there is no reply. It ends the call, or queues it for a
// retry.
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

// mayRepeat reports whether another attempt is safe and may succeed. A call that an overloaded node has refused is not retried,
// unless it has Request.Plain set. Such a write has no reply subject, and would otherwise be lost. Even that write is not retried
// if a rate limit has refused it.
func (c *call) mayRepeat(e *api.Error) bool {
	if c.Subject == api.SubjectBucketPurge && removals.Refused(e) { // purgeInTurn retries it, after it has set Before
		return false
	}
	unsafe := c.Write && c.MsgID == "" && e.Kind.Unknown()
	shed := e.Kind == api.KindOverloaded && (!c.Plain || e.RetryAfter > 0)
	return e.Kind.Retryable() && !shed && !unsafe && time.Until(c.deadline) >= lastAttempt
}

// pause queues a refused call that has no stream for a retry, in a new stream of its own.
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

// resume queues the refused calls for their next attempt, and fails the calls that must not be attempted again.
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
	// Calls expire only if there has been no leader, or no answer, for some time. So a call does not expire while it waits in a
	// queue that makes progress, or during a short election.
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
