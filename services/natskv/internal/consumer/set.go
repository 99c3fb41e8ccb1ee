package consumer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/natskv/internal/backend"
)

const (
	// pagesMax bounds the pages of entries that are in memory at a time, for all consumers together. Each page has at most
	// pageBytes, or one larger entry.
	pagesMax  = 64
	pageBytes = 256 << 10
	// auditEvery is how often Set.audit checks that each consumer still has its permission and its bucket.
	auditEvery = time.Second
)

// Node is the state of the node in this process. Its methods do not block.
type Node interface {
	Limits
	Lister

	// MayRead returns an error unless the principal may read a key or a range.
	MayRead(principal string, key, end []byte) error
	// BucketID returns the id of a bucket, or 0 if it does not exist, and the revision at which that is true.
	BucketID(name string) (id uint64, revision int64)
	// Lost reports whether a revision is one that the cluster skipped when it was restored.
	Lost(revision int64) bool
	// Current reports whether the node follows a leader, and keeps up with it.
	Current() bool
	// Exceeded returns the size limit for messages in an account if size exceeds it, and otherwise 0.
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
	Do(ctx context.Context, r backend.Request, ask proto.Message) (*nats.Msg, error)
	Go(r backend.Request, ask proto.Message, done func(*nats.Msg, error))
}

// Stats are the counters behind the metrics. They outlive a Set.
type Stats struct{ Consumers, Resumable, Delivered, Replays, Resets atomic.Int64 }

// Options holds the dependencies of a Set.
type Options struct {
	Timing timing.Scale
	Node   Node
	Route  Route
	Store  Store
	Window *Window
	Stats  *Stats
	// Internal is the connection to the other nodes, which know this one as NodeName.
	Internal *nats.Conn
	NodeName string
	// FlowPrefix starts the subjects on which clients answer flow control requests.
	FlowPrefix string
	// AckPrefix starts the subjects on which clients acknowledge entries.
	AckPrefix string
}

// ID names a consumer. An account sees only its own consumers.
type ID struct{ Account, Bucket, Name string }

func (id ID) failureKey() failureKey {
	return failureKey{identity: digestOf(id.Account, id.Bucket, id.Name)}
}

var errNotFound = jsapi.ConsumerNotFound.Errorf("consumer not found")

// Set has the consumers of one node. Its methods may be called from any goroutine, and do not block.
type Set struct {
	Options
	ctx       context.Context
	directory *inboxDirectory
	// running counts the set's goroutines. Consumers and requests add to it only while they hold mu, and only before ctx has
	// ended.
	running sync.WaitGroup
	cursors cursors
	// These pools share the node's resources fairly among senders: the pages in memory, the bytes of
	// unacknowledged entries, and the requests in inBackground.
	pages        *fair.Semaphore
	unackedBytes *fair.Pool
	waiting      *fair.Pool
	// interest has a key for each announcedInbox with a subscription on this server. It is changed only under mu, but consumers
	// read it without holding mu.
	interest     sync.Map
	replyInboxes replyInboxes

	// mu guards the remaining fields. It is locked before the mutex of a consumer.
	mu sync.Mutex
	// byID has every consumer from Set.add until Set.remove. Invariant: usage and byBucket count exactly these consumers, and
	// byInbox has the push consumers among them. overLimit counts, by account, the consumers that run above their user's limit of
	// watches. The maps store no count of 0.
	byID      map[ID]*consumer
	byInbox   map[announcedInbox]*consumer
	usage     usages
	byBucket  map[string]int
	overLimit map[string]int
	// failed has the errors that are returned to later requests (failures.go). Each error takes one unit of its sender's share of
	// the pool failures.
	failed   map[failureKey]failure
	failures *fair.Pool
}

// NewSet returns a set whose consumers end with ctx.
func NewSet(ctx context.Context, o Options) *Set {
	s := &Set{
		Options:      o,
		ctx:          ctx,
		replyInboxes: replyInboxes{ids: map[announcedInbox]map[string]bool{}},
		cursors:      cursors{byKey: map[cursorKey]*cursor{}, byInbox: map[announcedInbox]cursorKey{}, shares: fair.NewPool(MaxPerNode)},
		pages:        fair.NewSemaphore(pagesMax),
		unackedBytes: fair.NewPool(unackedBytesPerNode),
		waiting:      fair.NewPool(MaxPerNode),
		byID:         map[ID]*consumer{},
		byInbox:      map[announcedInbox]*consumer{},
		usage:        newUsages(),
		byBucket:     map[string]int{},
		overLimit:    map[string]int{},
		failed:       map[failureKey]failure{},
		failures:     fair.NewPool(MaxPerNode),
	}
	// After a restart, a client may reconnect before the other nodes have told this node which watches it had.
	s.directory = newInboxDirectory(o.Internal, o.NodeName, func(w announcedWatch) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.subscribed(w.announcedInbox) && s.byInbox[w.announcedInbox] == nil {
			s.resetOrphan(w.announcedInbox)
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
	// Lock and unlock s.mu first. A request that has not yet seen the end of the context holds s.mu until it has added its
	// goroutine to s.running.
	func() {
		s.mu.Lock()
		defer s.mu.Unlock()
	}()
	s.running.Wait()
}

// audit periodically expires cursors and recorded failures. It also ends the consumers that have lost their permission or their
// bucket, or have stayed above their user's limit of watches for too long. An idle consumer would not notice those changes
// itself.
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
			if err := cmp.Or(c.checkAccess(), s.auditPlace(c)); err != nil {
				c.cancel(err)
			}
		}
	}
}

// inBackground runs serve in a new goroutine, for a request that has to wait. It reports false if the sender has used up its
// share of such requests, or the set has ended. s.mu is locked.
func (s *Set) inBackground(sender fair.Sender, serve func()) bool {
	if s.ctx.Err() != nil {
		return false
	}
	_, ok := s.waiting.Take(sender, 1)
	if !ok {
		return false
	}
	s.running.Go(func() {
		defer s.waiting.Add(sender, -1)
		serve()
	})
	return true
}

// remove ends a consumer and frees its name and inbox. A second call does nothing, even if another
// consumer has the name by then. s.mu is locked.
func (s *Set) remove(c *consumer, why error) {
	c.cancel(why)
	if s.byID[c.id] != c {
		return
	}
	delete(s.byID, c.id)
	delete(s.byInbox, c.inbox)
	s.usage.charge(c, -1)
	s.uncountWatch(c)
	s.byBucket[c.id.Bucket]--
	if s.byBucket[c.id.Bucket] == 0 {
		delete(s.byBucket, c.id.Bucket)
	}
	s.Stats.Consumers.Add(-1)
	// A lost connection looks like an unsubscription, and its client may come back to any node.
	mayReturn := why == errUnsubscribed || s.ctx.Err() != nil
	s.directory.Remove(c.inbox, mayReturn)
}

func (s *Set) find(id ID) *consumer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id]
}

// Delete ends a consumer. It also succeeds if the consumer does not exist, because an ordered consumer has already ended when its
// client unsubscribed. But it fails if a pull has recently found the consumer missing. That is for the PHP client, which treats
// the refusal of that pull as the end of a listing. Without an error from Delete, it would return an incomplete list.
func (s *Set) Delete(id ID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.byID[id]
	if c != nil {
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
	// For a watch, reply from memory: its client compares the counts with the initial values that it has received, so later
	// entries must not count.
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
