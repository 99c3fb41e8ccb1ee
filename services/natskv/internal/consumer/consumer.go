package consumer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/natskv/internal/events"
	"github.com/kvorum/kvorum/services/natskv/internal/failover"
)

const (
	// liveBatch is how many entries are taken from the window at once.
	liveBatch = 64
	// retryPause precedes another read of a store that is unavailable.
	retryPause = 250 * time.Millisecond
)

// Why a consumer ends without a fault.
var (
	errDeleted      = errors.New("the consumer was deleted")
	errUnsubscribed = errors.New("the client has unsubscribed")
	errInactive     = errors.New("the consumer was inactive")
)

type consumer struct {
	watchCount
	set         *Set
	id          ID
	principal   string
	config      jsapi.ConsumerConfig
	filters     []keymap.Filter
	enclosing   keymap.Filter
	sender      fair.Sender
	reply       string // of the request that created it
	connection  string // empty if it is unknown
	identity    digest // what it has in common with its replacement
	incarnation string
	configBytes int
	inbox       failover.Inbox
	created     time.Time
	ctx         context.Context
	cancel      context.CancelCauseFunc
	woken       wait.Signal

	// starting is closed when the consumer has started, or has failed with startErr.
	starting chan struct{}
	startErr error

	// started is set after these, which then stay: the bucket had this id at this revision.
	started  atomic.Bool
	bucketID uint64
	since    int64

	// Owned by the consumer's goroutine.
	after       api.Position // all up to here has been sent
	tied        int          // and so many entries of the next position, which restored keys can share
	replay      *replay      // nil while it follows the window
	window      *events.Subscription
	batch       []*jsapi.Entry
	ack, header []byte
	recheck     recheck
	// servable is the last pull that may get the entries at hand. live is the last one that arrived
	// before the latest read of the newest state.
	servable, live int

	mu       sync.Mutex
	sent     jsapi.Sequences
	pending  int64
	progress progress
	active   time.Time // when it last had a client
	push
	pulls     []*pull
	pullsSeen int
	unacked   unacked
	// A consumer that may be one of a series starts at a cursor.
	inSeries bool
	series   cursorKey
	cursor   cursor
}

func (c *consumer) watch() failover.Watch {
	return failover.Watch{Inbox: c.inbox, Bucket: c.id.Bucket, Consumer: c.id.Name}
}

func (c *consumer) run(created func(*jsapi.ConsumerInfo, error)) {
	// First, so that the window has all that follows the revision of the replay.
	c.window = c.set.Window.Subscribe(c.id.Bucket, c.filters, c.woken.Notify)
	defer c.window.Close()
	defer c.list()()
	err := c.start(created)
	if err == nil {
		err = c.serve()
	}
	if c.started.Load() && c.config.Ordered() && jsapi.ErrorOf(err).Has(jsapi.TooLarge) {
		c.set.recordFailure(c.sender, failureKey{identity: c.identity}, err)
	}
	c.set.mu.Lock()
	c.set.remove(c, err)
	c.set.mu.Unlock()
	if !c.started.Load() {
		c.startErr = err
		close(c.starting)
		created(nil, err)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unacked.remove(0, len(c.unacked.all))
	c.endPulls(context.Cause(c.ctx))
	if c.bound && !c.config.Ordered() {
		c.status(c.inbox.Subject, "", statusDeleted)
	}
	switch context.Cause(c.ctx) {
	case errDeleted, errUnsubscribed, errInactive, context.Cause(c.set.ctx):
	default:
		if c.config.Ordered() { // the client asks for another one, and so learns the reason
			c.set.reset(c.watch())
		}
	}
}

// serve sends entries while the client takes them, and otherwise waits.
func (c *consumer) serve() error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	armed := time.Now() // when the timer fires
	for c.ctx.Err() == nil {
		more, err := c.deliver()
		if err != nil {
			return err
		}
		if more {
			continue
		}
		due, err := c.maintain(time.Now())
		if err != nil {
			return err
		}
		if armed.IsZero() || due.Before(armed) {
			armed = due
			timer.Reset(time.Until(due))
		}
		select {
		case <-c.ctx.Done():
		case <-c.woken:
		case <-timer.C:
			armed = time.Time{}
		}
	}
	return context.Cause(c.ctx)
}

// deliver sends the next entries, and reports whether there may be more to send now.
func (c *consumer) deliver() (more bool, err error) {
	again := c.overdue()
	limit, room := c.credit()
	switch {
	case limit == 0:
		return false, nil
	case again != nil:
		return true, c.redeliver(again)
	case room == 0:
		return c.makeRoom()
	case room > 0 && (limit < 0 || room < limit):
		limit = room
	}
	if c.replay == nil && !c.beginLive() {
		c.replay = &replay{}
	}
	if c.replay != nil {
		return true, c.continueReplay(limit)
	}
	if c.batch == nil {
		c.batch = make([]*jsapi.Entry, liveBatch)
	}
	entries, from, behind := c.window.Read(c.after, c.batch)
	defer clear(entries)
	c.after = from
	if behind {
		c.set.Stats.Replays.Add(1)
		c.replay = &replay{}
		return true, nil
	}
	if len(entries) == 0 {
		return false, nil
	}
	if len(entries) == liveBatch && c.config.Acknowledged() { // only the store can count the backlog
		c.replay = &replay{}
		return true, nil
	}
	_, err = c.send(entries, int64(len(entries)))
	return true, err
}

// credit returns how many entries the client takes now, and how many of them may be new ones.
// Each is 0, a number, or -1 for any.
func (c *consumer) credit() (limit, room int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.config.Push() && c.bound && !c.stalled():
		limit = -1
	case len(c.pulls) > 0:
		limit = c.pulls[0].Batch
	}
	return limit, c.unacked.room()
}

// valid fails if the user may no longer read the keys, or the bucket is gone.
func (c *consumer) valid() error {
	if !c.started.Load() {
		return nil
	}
	// A node that is behind the start may know neither the bucket nor the permission yet.
	id, revision := c.set.Node.BucketID(c.id.Bucket)
	if revision < c.since {
		return nil
	}
	if err := c.permitted(); err != nil {
		return err
	}
	if id != c.bucketID {
		return jsapi.StreamNotFound.Errorf("stream not found")
	}
	return nil
}

// permitted fails if this node's state does not let the user read the keys.
func (c *consumer) permitted() error {
	if len(c.filters) > 1 { // usually spares the check of each filter
		if key, end := c.enclosing.Range(); c.set.Node.MayRead(c.principal, key, end) == nil {
			return nil
		}
	}
	for _, f := range c.filters {
		key, end := f.Range()
		if err := c.set.Node.MayRead(c.principal, key, end); err != nil {
			return err
		}
	}
	return nil
}

// send delivers entries for as long as the client takes them, and returns their number. left counts
// them and all that are known to follow.
func (c *consumer) send(entries []*jsapi.Entry, left int64) (sent int, err error) {
	if err := c.valid(); err != nil {
		return 0, err
	}
	defer func() { c.set.Stats.Delivered.Add(int64(sent)) }()
	for _, e := range entries {
		c.set.Route.AwaitRoom()
		tied := sent+1 < len(entries) && entries[sent+1].Position == e.Position
		if ok, err := c.sendOne(outgoing{Entry: e, pending: max(0, left-int64(sent)-1), tied: tied}); !ok {
			return sent, err
		}
		sent++
		if tied {
			c.tied++
		} else {
			c.after, c.tied = e.Position, 0
		}
	}
	return sent, nil
}

// outgoing is an entry to deliver: again, or for the first time.
type outgoing struct {
	*jsapi.Entry
	again   *delivery
	pending int64 // entries known to follow a new one
	tied    bool  // the next one has the same position
}

func (c *consumer) sendOne(o outgoing) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := o.Entry
	if c.config.Acknowledged() {
		e = e.ExpiryAsDelete()
	}
	if o.again == nil {
		c.pending = o.pending + 1
	} else if o.pending = c.pending; o.again.removed {
		return false, nil
	}
	if o.again == nil && c.unacked.room() == 0 {
		return false, nil
	}
	c.header = e.AppendHeader(c.header[:0], c.config.HeadersOnly)
	c.ack = c.replySubject(e, o.again, o.pending)
	m := natsbus.Outgoing{Account: c.id.Account, Inbox: c.inbox.Subject, Reply: c.ack, Subject: e.Subject, Header: c.header}
	if !c.config.HeadersOnly {
		m.Data = e.Value
	}
	size := len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Data)
	if !c.config.Push() {
		m.Inbox = c.nextPull(size)
	} else if !c.bound || c.stalled() {
		m.Inbox = ""
	}
	if m.Inbox == "" {
		return false, nil
	}
	if err := c.fits(e); err != nil {
		return false, err
	}
	c.saveCursor(e, o.tied)
	if !c.set.Route.Send(&m) {
		c.set.cursors.forget(c.series)
		return false, jsapi.Unavailable.Errorf("this node cannot keep up with its clients")
	}
	if o.again == nil {
		c.progress.advance(e.Position, o.tied)
	}
	c.sent.Consumer++
	if o.again != nil {
		c.unacked.redelivered(o.again, time.Now())
	} else if c.sent.Stream, c.pending = e.Position.Revision, o.pending; c.config.Acknowledged() {
		c.unacked.add(e, c.sent.Consumer, time.Now())
	}
	if c.config.Push() {
		c.pushed(size)
	} else {
		c.pulled(size)
	}
	return true, nil
}

// fits fails for an entry that would make a leaf node close its link.
func (c *consumer) fits(e *jsapi.Entry) error {
	if c.config.HeadersOnly {
		return nil
	}
	if limit := c.set.Node.Exceeded(c.id.Account, len(e.Value)); limit > 0 {
		return jsapi.TooLarge.Errorf("the value of %s has %d bytes, more than the link's max_payload of %d", e.Subject, len(e.Value), limit)
	}
	return nil
}

// status sends a message that has only a header.
func (c *consumer) status(inbox, reply string, header []byte) {
	c.set.Route.Send(&natsbus.Outgoing{Account: c.id.Account, Inbox: inbox, Reply: []byte(reply), Header: header})
}

// maintain sends the heartbeats and timeouts that are due, and returns when the next one is.
func (c *consumer) maintain(now time.Time) (due time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	due = now.Add(c.config.Inactive)
	switch {
	case c.bound:
		due = c.heartbeat(now, due)
	case len(c.pulls) > 0:
		due = c.expirePulls(now, due)
	default:
		due = c.active.Add(c.config.Inactive)
		if !due.After(now) {
			return due, errInactive
		}
	}
	if scan := c.unacked.nextScan; !scan.IsZero() && scan.Before(due) {
		due = scan
	}
	waiting := c.bound || len(c.pulls) > 0
	if waiting && c.unacked.room() == 0 && due.Sub(now) > recheckEvery {
		due = now.Add(recheckEvery)
	}
	return due, nil
}

// info describes the consumer. c.mu is locked.
func (c *consumer) info() *jsapi.ConsumerInfo {
	info := &jsapi.ConsumerInfo{
		Stream: keymap.StreamPrefix + c.id.Bucket, Name: c.id.Name, Created: c.created.UTC(), Config: &c.config, Now: time.Now().UTC(),
		Delivered: c.sent, AckFloor: c.sent, Waiting: len(c.pulls), Pending: c.pending, PushBound: c.bound,
	}
	c.unacked.describe(info)
	return info
}
