// Package consumer runs the JetStream consumers behind watches, key listings and histories.
//
// A consumer first replays entries from the store, page by page and as of one revision. Then it
// follows the shared window of events from that revision on, and goes back to the store if it falls
// out of the window. It holds no values while it waits for its client. All consumers, durable ones
// too, exist only in this node's memory.
package consumer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
	"github.com/kvorum/kvorum/services/natskv/internal/events"
	"github.com/kvorum/kvorum/services/natskv/internal/failover"
)

const (
	// pagesMax pages of pageBytes, or of one larger entry, bound the memory for initial values.
	pagesMax  = 64
	pageBytes = 256 << 10
	// auditEvery is how often idle consumers are checked against permissions and buckets.
	auditEvery = time.Second
	// importedReply starts the reply subject of a request that has passed an import of a NATS server.
	importedReply = "_R_."
)

// Node is the state of the node in this process. Its methods do not block.
type Node interface {
	// MayRead returns an error unless the principal may read a key or a range.
	MayRead(principal string, key, end []byte) error
	// BucketID returns the id of a bucket, or 0, as of a revision.
	BucketID(name string) (id uint64, revision int64)
	// Lost reports whether a revision is one that the cluster skipped when it was restored.
	Lost(revision int64) bool
	// Current reports whether the node follows a leader.
	Current() bool
	// Exceeded returns the limit for messages in an account if a size is above it, and otherwise 0.
	Exceeded(account string, size int) int
}

// Route sends messages to clients: see natsbus.LocalRoute.
type Route interface {
	Send(*natsbus.Outgoing) bool
	AwaitRoom()
}

// Store reads entries: see backend.Backend.
type Store interface {
	Call(ctx context.Context, r backend.Request, ask, response proto.Message) error
	Go(r backend.Request, ask proto.Message, done func(*nats.Msg, error))
}

// Stats outlive a Set.
type Stats struct{ Consumers, Resumable, Delivered, Replays, Resets atomic.Int64 }

// Options are what consumers use.
type Options struct {
	Node   Node
	Route  Route
	Store  Store
	Window *events.Window
	Stats  *Stats
	// Internal reaches the other nodes, to which this one is NodeName.
	Internal *nats.Conn
	NodeName string
	// FlowPrefix starts the subjects on which clients answer flow control requests.
	FlowPrefix string
	// AckPrefix starts those on which they acknowledge entries.
	AckPrefix string
}

// ID names a consumer. Accounts do not see each other's.
type ID struct{ Account, Bucket, Name string }

func (id ID) failureKey() failureKey {
	return failureKey{identity: digestOf(id.Account, id.Bucket, id.Name)}
}

var errNotFound = jsapi.ConsumerNotFound.Errorf("consumer not found")

// Set has the consumers of one node. Its methods may be called from any goroutine, and do not block.
type Set struct {
	Options
	ctx          context.Context
	directory    *failover.Directory
	pages        *fair.Semaphore // for the pages in memory
	running      sync.WaitGroup
	cursors      cursors
	unackedBytes *fair.Pool
	waiting      *fair.Pool // of the requests in inBackground
	interest     sync.Map   // has each failover.Inbox with a subscription on this server; changed under mu

	mu        sync.Mutex // before that of a consumer
	byID      map[ID]*consumer
	byInbox   map[failover.Inbox]*consumer
	usage     usages
	byBucket  map[string]int
	overLimit map[string]int // consumers without a place among their user's watches, by account
	failed    map[failureKey]failure
	failures  *fair.Pool // of failed
}

// NewSet returns a set whose consumers end with ctx.
func NewSet(ctx context.Context, o Options) *Set {
	s := &Set{
		Options: o, ctx: ctx, pages: fair.NewSemaphore(pagesMax), byID: map[ID]*consumer{}, byInbox: map[failover.Inbox]*consumer{},
		usage: newUsages(), overLimit: map[string]int{}, byBucket: map[string]int{}, failed: map[failureKey]failure{}, failures: fair.NewPool(MaxPerNode), unackedBytes: fair.NewPool(unackedBytesPerNode),
		waiting: fair.NewPool(MaxPerNode),
		cursors: cursors{byKey: map[cursorKey]*cursor{}, byInbox: map[failover.Inbox]cursorKey{}, shares: fair.NewPool(MaxPerNode)},
	}
	s.directory = failover.New(o.Internal, o.NodeName, func(w failover.Watch) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.subscribed(w.Inbox) && s.byInbox[w.Inbox] == nil {
			s.resetOrphan(w.Inbox)
		}
	})
	return s
}

// Run does the background work until the set's context ends.
func (s *Set) Run() error {
	s.running.Go(s.audit)
	return s.directory.Run(s.ctx)
}

// Wait returns when all consumers have ended. The set's context must have ended.
func (s *Set) Wait() {
	func() { // no consumer starts after this
		s.mu.Lock()
		defer s.mu.Unlock()
	}()
	s.running.Wait()
}

func (s *Set) audit() {
	for range wait.Every(s.ctx, auditEvery) {
		s.Stats.Resumable.Store(int64(s.directory.Known()))
		s.cursors.expire(time.Now())
		s.mu.Lock()
		for key, f := range s.failed {
			if time.Since(f.at) > failureKept {
				s.forgetFailure(key)
			}
		}
		all := slices.Collect(maps.Values(s.byID))
		s.mu.Unlock()
		for _, c := range all {
			if err := cmp.Or(c.valid(), s.auditPlace(c)); err != nil {
				c.cancel(err)
			}
		}
	}
}

// connectionOf identifies a consumer's connection by an inbox, since a route tells no more. A hub that
// imports the API gives all reply subjects one prefix. Then only a push consumer has an inbox of its
// client, and the connection of any other is unknown: "".
func connectionOf(account, reply, deliver string) string {
	if strings.HasPrefix(reply, importedReply) {
		reply = deliver
	}
	if reply == "" {
		return ""
	}
	return account + " " + fair.Inbox(reply)
}

// Create starts a consumer for a request with a reply subject. Unless it fails at once, it calls
// created when the store has answered, before any entry is sent.
func (s *Set) Create(id ID, sender fair.Sender, reply string, body []byte, created func(*jsapi.ConsumerInfo, error)) error {
	config, filters, err := jsapi.ParseConsumer(id.Bucket, id.Name, body)
	if err != nil {
		return err
	}
	if config.Push() && !natsbus.ValidInbox(id.Account, config.DeliverSubject) {
		return jsapi.ConsumerInvalid.Errorf("the deliver subject must be an inbox, not %q", config.DeliverSubject)
	}
	if config.Name == "" {
		config.Name = nuid.Next()
	}
	id.Name = config.Name
	c := &consumer{
		set: s, id: id, config: config, filters: filters, sender: sender, reply: reply, connection: connectionOf(id.Account, reply, config.DeliverSubject),
		inbox: failover.Inbox{Account: id.Account, Subject: config.DeliverSubject}, created: time.Now(), woken: wait.NewSignal(),
		starting: make(chan struct{}),
	}
	c.enclosing, c.incarnation, c.configBytes = keymap.Enclosing(filters), nuid.Next(), len(body)
	c.identity = digestOf(id.Account, fair.Inbox(reply), fmt.Sprint(filters, config.HeadersOnly))
	c.unacked = unacked{config: &c.config, sender: sender, nodeBytes: s.unackedBytes}
	c.principal, _ = natsbus.AccountPrincipal(id.Account)
	if c.permitted() == nil {
		return s.add(c, created)
	}
	// The consumer takes no slot before it is authorized. This node may not know the right yet, so
	// a linearizable read decides.
	ask := &kvpb.BucketEntriesRequest{Bucket: id.Bucket, Filters: c.patterns(), Limit: 1, KeysOnly: true}
	s.Store.Go(c.entriesRequest(), ask, func(_ *nats.Msg, err error) {
		if err == nil {
			err = s.add(c, created)
		}
		if err != nil {
			created(nil, err)
		}
	})
	return nil
}

// add registers and starts a consumer.
func (s *Set) add(c *consumer, created func(*jsapi.ConsumerInfo, error)) error {
	id, config := c.id, &c.config
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.earlierFailure(c); err != nil {
		return err
	}
	switch {
	case s.ctx.Err() != nil:
		return jsapi.Unavailable.Errorf("this node is stopping: try another node")
	case s.byID[id] != nil:
		return s.byID[id].createAgain(config, c.sender, created)
	case s.byInbox[c.inbox] != nil:
		return jsapi.ConsumerInvalid.Errorf("another consumer delivers to %q", config.DeliverSubject)
	}
	if err := s.usage.admit(c); err != nil {
		return err
	}
	c.ctx, c.cancel = context.WithCancelCause(s.ctx)
	if err := s.countAsWatch(c); err != nil {
		c.cancel(err)
		s.usage.charge(c, -1)
		return err
	}
	s.byID[id] = c
	if config.Push() {
		s.byInbox[c.inbox], c.bound = c, s.subscribed(c.inbox)
	}
	if config.Ordered() {
		s.directory.Add(c.watch())
	}
	s.byBucket[id.Bucket]++
	s.Stats.Consumers.Add(1)
	s.running.Go(func() { c.run(created) })
	return nil
}

// createAgain answers a request to create a consumer that exists, or that another request is creating.
// s.mu is locked.
func (c *consumer) createAgain(config *jsapi.ConsumerConfig, sender fair.Sender, created func(*jsapi.ConsumerInfo, error)) error {
	if !reflect.DeepEqual(config, &c.config) {
		return jsapi.ConsumerExists.Errorf("consumer already exists")
	}
	if !c.set.inBackground(sender, func() {
		<-c.starting
		if c.startErr != nil {
			created(nil, c.startErr)
			return
		}
		c.currentInfo(func(info *jsapi.ConsumerInfo) {
			c.active = time.Now()
			created(info, nil)
		})
	}) {
		return jsapi.Unavailable.Errorf("this client has too many consumer requests in progress on this node: try again later")
	}
	return nil
}

// inBackground runs a request that waits, unless the sender has its share of them or the set has
// ended. s.mu is locked.
func (s *Set) inBackground(sender fair.Sender, serve func()) bool {
	if s.ctx.Err() != nil {
		return false
	}
	if _, ok := s.waiting.Take(sender, 1); !ok {
		return false
	}
	s.running.Go(func() {
		defer s.waiting.Add(sender, -1)
		serve()
	})
	return true
}

// remove ends a consumer and frees its name and inbox. s.mu is locked.
func (s *Set) remove(c *consumer, why error) {
	c.cancel(why)
	if s.byID[c.id] != c {
		return
	}
	delete(s.byID, c.id)
	delete(s.byInbox, c.inbox)
	s.usage.charge(c, -1)
	s.uncount(c)
	s.byBucket[c.id.Bucket]--
	if s.byBucket[c.id.Bucket] == 0 {
		delete(s.byBucket, c.id.Bucket)
	}
	s.Stats.Consumers.Add(-1)
	s.directory.Remove(c.inbox, why == errUnsubscribed || s.ctx.Err() != nil)
}

func (s *Set) find(id ID) *consumer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id]
}

// Delete ends a consumer. It succeeds if there is none: an ordered one has already ended when its
// client unsubscribed. But it fails after a pull has missed the consumer. PHP's client takes that
// refusal for the end of a listing, and would otherwise report a part as the whole.
func (s *Set) Delete(id ID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.byID[id]; c != nil {
		s.remove(c, errDeleted)
		return nil
	}
	return s.failed[id.failureKey()].err
}

// Names returns the sorted names of an account's consumers of a bucket on this node.
func (s *Set) Names(account, bucket string) []string {
	names := []string{}
	s.mu.Lock()
	for id := range s.byID {
		if id.Account == account && id.Bucket == bucket {
			names = append(names, id.Name)
		}
	}
	s.mu.Unlock()
	slices.Sort(names)
	return names
}

// Count returns how many consumers a bucket has on this node.
func (s *Set) Count(bucket string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byBucket[bucket]
}

// Info calls reply with the state of a consumer. No entry is sent until reply returns, so a client
// can compare the counts with what it has received.
func (s *Set) Info(id ID, sender fair.Sender, reply func(*jsapi.ConsumerInfo)) error {
	c := s.find(id)
	if c == nil || !c.started.Load() {
		return errNotFound
	}
	// The client of a watch compares the counts with its initial values, so later entries do not count.
	s.mu.Lock()
	asksStore := !c.config.Ordered() && s.inBackground(sender, func() { c.currentInfo(reply) })
	s.mu.Unlock()
	if asksStore {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	reply(c.info())
	return nil
}

// Interest takes a change of the subscriptions on this server.
func (s *Set) Interest(account, subject string, present bool) {
	if !natsbus.ValidInbox(account, subject) {
		return
	}
	inbox := failover.Inbox{Account: account, Subject: subject}
	s.mu.Lock()
	defer s.mu.Unlock()
	if present {
		s.interest.Store(inbox, true)
		s.cursors.subscribed(inbox)
	} else {
		s.interest.Delete(inbox)
	}
	switch c := s.byInbox[inbox]; {
	case c == nil && present:
		s.resetOrphan(inbox)
	case c == nil:
	case !present && c.config.Ordered():
		s.remove(c, errUnsubscribed)
	default:
		c.bind(present)
	}
}

func (s *Set) subscribed(inbox failover.Inbox) bool {
	_, ok := s.interest.Load(inbox)
	return ok
}

func (s *Set) resetOrphan(inbox failover.Inbox) {
	if w, ok := s.directory.Take(inbox); ok {
		s.reset(w)
	}
}

// wrongSequence is a count that no client expects.
const wrongSequence = 1 << 50

// reset makes a client replace its ordered consumer. It sends an entry with a wrong count, which
// clients discard; not all of them act on a heartbeat with one.
func (s *Set) reset(w failover.Watch) {
	s.Stats.Resets.Add(1)
	s.Route.Send(&natsbus.Outgoing{
		Account: w.Account, Inbox: w.Subject, Subject: keymap.SubjectPrefix + w.Bucket,
		Reply: new(jsapi.Entry).AppendAck(nil, w.Bucket, w.Consumer, wrongSequence, 1),
	})
}
