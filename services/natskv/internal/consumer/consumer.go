package consumer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// These errors are the causes with which a consumer ends without a fault.
var (
	errDeleted      = errors.New("the consumer was deleted")
	errUnsubscribed = errors.New("the client has unsubscribed")
	errInactive     = errors.New("the consumer was inactive")
)

// consumer is one JetStream consumer. Its fields are grouped by who may use them.
type consumer struct {
	watchCount // see limits.go

	// These fields do not change once the consumer is in its set.

	set       *Set
	id        ID
	principal string // the user as whom the consumer reads
	config    jsapi.ConsumerConfig
	// An entry is delivered if one of the filters matches its key. enclosing is a single filter that covers all of the filters.
	filters   []keymap.Filter
	enclosing keymap.Filter
	// sender is the client whose shares of the node's resources the consumer uses.
	sender fair.Sender
	// reply is the reply subject of the request that created the consumer.
	reply string
	// connection identifies the client's connection, and is empty if that is unknown.
	connection string
	// identity is a hash of the account, the client's inbox, the filters and the setting HeadersOnly. So it stays the same when a
	// client replaces its consumer.
	identity digest
	// incarnation differs between consumers of the same name, so that an acknowledgement for an earlier consumer is not applied
	// to this one.
	incarnation string
	configBytes int
	// inbox is where a push consumer delivers. Its subject is empty for a pull consumer.
	inbox   announcedInbox
	created time.Time
	ctx     context.Context
	cancel  context.CancelCauseFunc
	// woken tells the consumer's goroutine that there may be something new to send.
	woken wait.Signal

	// The following fields are set once, by consumer.start, and may then be read by any goroutine.

	// starting is closed when the consumer has started, or has failed with startErr.
	starting chan struct{}
	startErr error
	// started is set after bucketID and startRevision have been set. startRevision is the revision at which the consumer's first
	// page was read, and bucketID is the id that the bucket had then. A bucket that is deleted and created again has another id.
	started       atomic.Bool
	bucketID      uint64
	startRevision int64

	// These fields belong to the consumer's goroutine.

	// after and tied say where the next new entry is. Invariant: every entry at or before the position after has been sent or is
	// not wanted. Several entries can share the next position (see the package comment). tied counts how many of those have been
	// sent or are not wanted.
	after api.Position
	tied  int
	// replay is the state of reading entries from the store. It is nil while the consumer reads the recent entries in memory
	// (window) instead.
	replay *replay
	window *Subscription
	// Pull requests are numbered in the order of their arrival. servablePull is the number of the newest pull that may get the
	// entries that were read last. livePull is the number of the newest pull that may get recent entries from memory (window).
	// Invariant: livePull <= servablePull <= pullsSeen. pull.go explains why later pulls must wait.
	servablePull, livePull int
	recheck                recheck
	// These buffers are reused for each delivery.
	batch                     []*jsapi.Entry
	replyBuffer, headerBuffer []byte

	// mu guards the remaining fields. It is held while an entry is sent, so the counts always agree
	// with what the client gets.
	mu sync.Mutex
	// sent has the number of deliveries, repeated ones included, and the revision of the last new entry.
	sent jsapi.Sequences
	// pending is the last known number of entries that remain to be sent.
	pending  int64
	progress progress
	// activeAt is when the consumer last had a client. The consumer ends once config.Inactive has passed since then.
	activeAt time.Time
	push
	// pulls has the waiting pull requests in the order of their arrival. Only the first one gets entries. pullsSeen counts all
	// pull requests that have arrived, and so is the number of the newest.
	pulls     []*pull
	pullsSeen int
	unacked   unacked
	// Some clients create a series of consumers, one for each pull, and a cursor carries their progress from one to the next
	// (resume.go). inSeries is set while this consumer records its deliveries in a cursor. series is the key of that cursor, and
	// cursor is its value when this consumer started.
	inSeries bool
	series   cursorKey
	cursor   cursor
}

// asWatch describes an ordered consumer to the other nodes.
func (c *consumer) asWatch() announcedWatch {
	return announcedWatch{announcedInbox: c.inbox, Bucket: c.id.Bucket, Consumer: c.id.Name}
}

// run is the consumer's goroutine. It calls created exactly once.
func (c *consumer) run(created func(*jsapi.ConsumerInfo, error)) {
	// Subscribe to the recent changes in memory before the first read of the store, so that they include every entry that the
	// read lacks.
	c.window = c.set.Window.Subscribe(c.id.Bucket, c.filters, c.woken.Notify)
	defer c.window.Close()
	unlist := c.listIfDurable()
	defer unlist()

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
	c.announceEnd()
}

// announceEnd frees the unacknowledged entries of a consumer that has ended, and tells its client.
func (c *consumer) announceEnd() {
	c.mu.Lock()
	defer c.mu.Unlock()
	cause := context.Cause(c.ctx)
	c.unacked.remove(0, len(c.unacked.all))
	c.endPulls(cause)
	switch cause {
	case errDeleted, errUnsubscribed, errInactive, context.Cause(c.set.ctx):
		// The client already knows that the consumer has ended, or is about to lose its connection to this node.
	default:
		// The client of a watch learns the reason when it asks for a replacement.
		if c.config.Ordered() {
			c.set.reset(c.asWatch())
		}
	}
}

// serve sends entries while the client takes them, and otherwise waits until it is woken or a timeout is
// due. It returns why the consumer has ended.
func (c *consumer) serve() error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	firesAt := time.Now() // zero after the timer has fired; it is reset only to fire earlier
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
		if firesAt.IsZero() || due.Before(firesAt) {
			firesAt = due
			timer.Reset(time.Until(due))
		}
		select {
		case <-c.ctx.Done():
		case <-c.woken:
		case <-timer.C:
			firesAt = time.Time{}
		}
	}
	return context.Cause(c.ctx)
}

// checkAccess fails if the user may no longer read the keys, or the bucket is gone. It is called before each batch of deliveries,
// because the recent entries in memory (Window) are shared by all users, without any check of permissions.
func (c *consumer) checkAccess() error {
	if !c.started.Load() {
		return nil
	}
	// Another node may have answered the consumer's first read. Until this node has applied that read's revision, it may know
	// neither the bucket nor the permission.
	id, revision := c.set.Node.BucketID(c.id.Bucket)
	if revision < c.startRevision {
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
	if len(c.filters) > 1 { // one check of the enclosing range is usually enough
		key, end := c.enclosing.Range()
		if c.set.Node.MayRead(c.principal, key, end) == nil {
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

// maintain is called when there is nothing to send. It sends the heartbeats and the timeouts of pulls that
// are due, and returns when the goroutine must wake up next. It fails if the consumer has been without a
// client for too long.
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
		due = c.activeAt.Add(c.config.Inactive)
		if !due.After(now) {
			return due, errInactive
		}
	}
	scan := c.unacked.nextScan
	if !scan.IsZero() && scan.Before(due) {
		due = scan
	}
	// Nothing wakes a consumer when the bucket removes an unacknowledged entry, so it polls: see makeRoom.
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
