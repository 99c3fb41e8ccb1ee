package flowcontrol

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

const (
	// Clients are paused when the backlog takes 1/clientPart of its queue. Pausing a leaf link delays all
	// of its clients, so that takes 1/leafPart.
	clientPart = 16
	leafPart   = 4
	// unansweredMax is the number of unanswered messages above which a KeyValue client counts as a publisher.
	unansweredMax = 32
	// publisherReadBytes bounds what each publisher adds to a full backlog.
	publisherReadBytes = 4 << 10
	// leafPauseMax bounds the pause of a leaf link. It is below nats-server's default write_deadline, after which a hub would
	// close the link.
	leafPauseMax = 8 * time.Second
	// keepAliveEvery is well below the ping_interval that "kvorum nats-config" gives a hub.
	keepAliveEvery = 250 * time.Millisecond
	// keepAliveFor is how long keepAlive runs. It extends past the pause, because TCP may take as long again to resume, and the
	// hub's PINGs are queued behind all the data that it has buffered.
	keepAliveFor = 3 * leafPauseMax
)

// Publishers pauses the senders of plain KeyValue writes, those without a reply subject, while the node has
// many unfinished ones. The further writes then wait in their sockets: a refusal would lose them.
type Publishers struct {
	queueBytes int64
	backlog    func() int64
	paused     sync.Map // has the ids of connections
	limited    sync.Map // has the accounts for which pauseLeafs runs
	keptAlive  sync.Map // has a *context.CancelFunc for the id of each link for which keepAlive runs
}

// NewPublishers returns the limit of one server. backlog returns the bytes of unfinished plain writes, for
// which the node has queueBytes.
func NewPublishers(queueBytes int64, backlog func() int64) *Publishers {
	return &Publishers{queueBytes: queueBytes, backlog: backlog}
}

// Paused reports whether a client or a leaf link is paused because of the backlog.
func (p *Publishers) Paused(id uint64) bool {
	_, paused := p.paused.Load(id)
	return paused
}

func (p *Publishers) exceeds(part int64) bool { return p.backlog() > p.queueBytes/part }

// LimitLeafs pauses the leaf links of an account if the backlog is too large. It is called for each plain message from those
// links, and does not block.
func (p *Publishers) LimitLeafs(srv *server.Server, account string) {
	if !p.exceeds(leafPart) {
		return
	}
	if _, running := p.limited.LoadOrStore(account, nil); !running {
		go p.pauseLeafs(srv, account)
	}
}

// pauseLeafs pauses the links of an account for at most leafPauseMax. If the backlog is still too large then, the links are not
// paused again until it has shrunk.
func (p *Publishers) pauseLeafs(srv *server.Server, account string) {
	defer p.limited.Delete(account)
	links, err := srv.Leafz(&server.LeafzOptions{Account: account})
	if err != nil {
		return // it fails only for invalid options
	}
	end := time.Now().Add(leafPauseMax)
	for _, link := range links.Leafs {
		c := srv.GetLeafNode(link.ID)
		if c == nil {
			continue
		}
		if _, pausing := p.paused.LoadOrStore(link.ID, nil); !pausing {
			go func() {
				defer p.paused.Delete(link.ID)
				go p.keepAlive(c)
				natsx.PauseReading(c, func() bool {
					time.Sleep(pollMin)
					return p.exceeds(clientPart) && time.Now().Before(end)
				})
			}()
		}
	}
	for p.exceeds(leafPart) {
		time.Sleep(pollMin)
	}
}

// keepAlive keeps a paused link from being closed as stale, which would lose its unread writes. It ends after keepAliveFor, or
// when the link's next pause starts another call.
func (p *Publishers) keepAlive(c server.ClientAuthentication) {
	ctx, cancel := context.WithTimeout(context.Background(), keepAliveFor)
	defer cancel()
	if previous, found := p.keptAlive.Swap(c.GetID(), &cancel); found {
		(*previous.(*context.CancelFunc))()
	}
	defer p.keptAlive.CompareAndDelete(c.GetID(), &cancel)
	wait.Poll(ctx, keepAliveEvery, func() bool { return !natsx.KeepAlive(c) })
}

// Throttle holds the state for pausing one client. Only the goroutine that reads the connection uses it.
//
// A write in the backlog does not say which connection sent it, so publishers are found by heuristics. A client counts as a
// publisher if its last message went to the KeyValue API, and one of two conditions holds. Either many of its messages are
// unanswered, which finds slow publishers. Or its last message that spanned two socket reads was a plain write, which finds
// publishers that also subscribe, or that send large values.
type Throttle struct {
	all       *Publishers
	id        uint64
	count     func() (received, delivered int64, subscriptions int)
	lastRoute func() []byte

	// These describe the time since the backlog was last empty.
	counting            bool
	balance, unanswered int64 // balance is received minus delivered messages
	splitPlain          bool
}

// Of returns the state of a client that is logging in.
func (p *Publishers) Of(c server.ClientAuthentication) *Throttle {
	return &Throttle{all: p, id: c.GetID(), count: natsx.Counters(c), lastRoute: natsx.LastRoute(c)}
}

// publishes reports whether the client seems to add to a backlog.
func (c *Throttle) publishes(m natsx.Partial) bool {
	if m.Failed() || c.all.backlog() == 0 {
		c.counting, c.unanswered, c.splitPlain = false, 0, false
		return false
	}
	received, delivered, _ := c.count()
	if c.counting {
		c.unanswered = max(0, c.unanswered+received-delivered-c.balance)
	}
	c.counting, c.balance = true, received-delivered
	if m.Size() > 0 {
		c.splitPlain = m.Reply() == "" && bytes.Contains(m.Subject(), []byte("$KV."))
		return c.splitPlain
	}
	// Only the subjects of the KeyValue API begin with $.
	return (c.splitPlain || c.unanswered > unansweredMax) && bytes.HasPrefix(c.lastRoute(), []byte("$"))
}

func (c *Throttle) mustWait(m natsx.Partial) bool {
	return c.all.exceeds(clientPart) && c.publishes(m)
}

// await waits until the connection may be read, and returns the maximum size of the next read.
func (c *Throttle) await(m natsx.Partial) (bytesMax int) {
	if !c.publishes(m) {
		return math.MaxInt
	}
	large := m.Size() > fair.LargeBytes
	switch {
	case !c.mustWait(m):
	case large:
		m.Without(func() { c.pause(func() bool { return c.all.exceeds(clientPart) }) })
	default:
		c.pause(func() bool { return c.mustWait(m) })
	}
	return publisherReadBytes
}

// pause polls at random times, so that publishers resume one after another.
func (c *Throttle) pause(while func() bool) {
	c.all.paused.Store(c.id, nil)
	defer c.all.paused.Delete(c.id)
	for while() {
		time.Sleep(pollMin + rand.N(pollMax))
	}
}
