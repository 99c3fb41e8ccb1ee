package connections

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// Clients are paused when the unfinished writes without a reply subject fill 1/clientPart of the node's queue for them.
	// Pausing a leaf link delays all of the link's clients, so leaf links are paused only at 1/leafPart.
	clientPart = 16
	leafPart   = 4
	// unansweredMax is the number of unanswered messages above which a KeyValue client is assumed to be publishing writes without
	// a reply subject.
	unansweredMax = 32
	// nativeUnansweredMax is the same for any other client. It is larger, because one connection of a program may wait for many
	// locks, and must renew its leases meanwhile.
	nativeUnansweredMax = 1024
	// publisherReadBytes limits each read from a client that publishes writes without a reply subject. That bounds how much each
	// such client can add to a full queue.
	publisherReadBytes = 4 << 10
	// leafPauseMax bounds the pause of a leaf link. It is below nats-server's default write_deadline, after which the NATS server
	// at the other end would close the link.
	leafPauseMax = 8 * time.Second
	// keepAliveEvery is how often a paused leaf link gets a keep-alive message. It is well below the ping_interval that "kvorum
	// nats-config" sets for the server at the other end.
	keepAliveEvery = 250 * time.Millisecond
	// keepAliveFor is how long keepAlive runs for a paused leaf link. It extends past the pause, because TCP may take as long
	// again to resume, and the other server's PINGs are queued behind all the data that it has buffered.
	keepAliveFor = 3 * leafPauseMax
	// debtPauseMax bounds one pause of a client for its user's rate limit. One read follows, so the client sees some progress.
	debtPauseMax = 8 * time.Second
	// debtLingers is how long after the end of a debt a user's publishers stay known. They are about to make the next one.
	debtLingers = time.Second
	// pingAfterPause is how long after the start of such a pause the server first pings the client.
	pingAfterPause = 2 * debtPauseMax
	// catchUpQuiet is how long no paused client must have been read before their sockets count as empty. After a pause, TCP
	// may deliver the rest only with its next retransmission.
	catchUpQuiet = 2 * time.Second
)

// DebtOf returns when the debt of a principal ends or has ended, or the zero time. critical says that further writes without a reply
// subject would soon be refused.
type DebtOf func(principal string) (paidAt time.Time, critical bool)

// Publishers pauses the senders of plain writes, which are writes without a reply subject, while the node has many
// unfinished ones. Further writes then wait in the senders' sockets. They cannot be refused instead, because without a reply they
// would be silently lost. It also pauses those of a user that is in debt, because its plain writes have exceeded its rate limits.
type Publishers struct {
	queueBytes int64
	backlog    func() int64
	debtOf     atomic.Pointer[DebtOf]
	behindAt   atomic.Pointer[time.Time] // see CatchingUp
	paused     sync.Map                  // the ids of the paused connections
	limited    sync.Map                  // the accounts for which pauseLeafs is running
	keptAlive  sync.Map                  // a *context.CancelFunc for each leaf link for which keepAlive is running, by link id
}

// newPublishers returns the Publishers of one server. backlog returns the size of the unfinished writes without a reply subject,
// and queueBytes is the size of the node's queue for them.
func newPublishers(queueBytes int64, backlog func() int64) *Publishers {
	return &Publishers{queueBytes: queueBytes, backlog: backlog}
}

// Paused reports whether a client or a leaf link is paused because too many writes without a reply subject are unfinished.
func (p *Publishers) Paused(id uint64) bool {
	_, paused := p.paused.Load(id)
	return paused
}

func (p *Publishers) exceeds(part int64) bool { return p.backlog() > p.queueBytes/part }

// SetDebts sets the source of the debts. nil ends all debts.
func (p *Publishers) SetDebts(debtOf DebtOf) { p.debtOf.Store(&debtOf) }

// CatchingUp reports whether a connection that was paused for a debt may still have writes in its socket.
func (p *Publishers) CatchingUp() bool {
	at := p.behindAt.Load()
	return at != nil && time.Since(*at) < catchUpQuiet
}

func (p *Publishers) noteBehind() { p.behindAt.Store(new(time.Now())) }

func (p *Publishers) debt(principal string) (paidAt time.Time, critical bool) {
	if debtOf := p.debtOf.Load(); debtOf != nil && *debtOf != nil {
		return (*debtOf)(principal)
	}
	return time.Time{}, false
}

// debtsEnded reports whether SetDebts has ended all debts.
func (p *Publishers) debtsEnded() bool { return *p.debtOf.Load() == nil }

func (p *Publishers) critical(principal string) bool {
	_, critical := p.debt(principal)
	return critical
}

// owes reports whether the debt of a principal lasts longer than d, which may be negative.
func (p *Publishers) owes(principal string, d time.Duration) bool {
	end, _ := p.debt(principal)
	return !end.IsZero() && time.Until(end) > d
}

// LimitLeafs pauses the leaf links of an account if too many writes without a reply subject are unfinished, or if its principal's
// debt is critical. A smaller debt pauses no link, because the renewals of all of the link's clients would wait. LimitLeafs is
// called for each message without a reply subject from those links, and does not block.
func (p *Publishers) LimitLeafs(srv *server.Server, account, principal string) {
	if !p.exceeds(leafPart) && !p.critical(principal) {
		return
	}
	if _, running := p.limited.LoadOrStore(account, nil); !running {
		go p.pauseLeafs(srv, account, principal)
	}
}

// pauseLeafs pauses the leaf links of an account for at most leafPauseMax. If the backlog of unfinished writes is still too large
// then, the links are not paused again until the backlog has shrunk.
func (p *Publishers) pauseLeafs(srv *server.Server, account, principal string) {
	defer p.limited.Delete(account)
	links, err := srv.Leafz(&server.LeafzOptions{Account: account})
	if err != nil {
		return // Leafz fails only for invalid options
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
					time.Sleep(flowPollMin)
					critical := p.critical(principal)
					if critical {
						p.noteBehind()
					}
					return (p.exceeds(clientPart) || critical) && time.Now().Before(end)
				})
			}()
		}
	}
	for time.Sleep(flowPollMin); p.exceeds(leafPart); {
		time.Sleep(flowPollMin)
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
// A queued write does not say which connection sent it. So the clients that publish writes without a reply subject are found by
// heuristics. A client counts as such a publisher if its last message went to the KeyValue API, and one of two conditions holds:
//
//   - Many of its messages are unanswered. This finds slow publishers.
//   - Its last message that spanned two socket reads was a write without a reply subject. This finds publishers that also
//     subscribe, or that send large values.
//
// The server does not tell whether a client's last message went to the native API. So a client also counts as a publisher if such a
// message was a native write without a reply subject, or if very many of its messages are unanswered.
type Throttle struct {
	all       *Publishers
	client    server.ClientAuthentication
	principal string
	count     func() (received, delivered int64, subscriptions int)
	lastRoute func() []byte
	behind    bool // a debt has paused the client, and its socket may still have the writes of that time

	// These fields describe the client's traffic since the node last had no unfinished writes without a reply subject, and the
	// client's user no debt.
	counting                bool
	balance, unanswered     int64 // balance is the number of messages from the client minus those to it
	splitPlain, splitNative bool
}

// Of returns the Throttle for a client that is logging in.
func (p *Publishers) Of(c server.ClientAuthentication, principal string) *Throttle {
	return &Throttle{all: p, client: c, principal: principal, count: natsx.Counters(c), lastRoute: natsx.LastRoute(c)}
}

// publishes reports whether the node has a backlog of writes without a reply subject or the user a debt, and this client seems to
// add to that.
func (c *Throttle) publishes(m natsx.Partial) bool {
	if m.Failed() || (c.all.backlog() == 0 && !c.all.owes(c.principal, -debtLingers)) {
		c.counting, c.unanswered, c.splitPlain, c.splitNative = false, 0, false, false
		return false
	}
	received, delivered, _ := c.count()
	if c.counting {
		c.unanswered = max(0, c.unanswered+received-delivered-c.balance)
	}
	c.counting, c.balance = true, received-delivered
	if m.Size() > 0 {
		c.splitPlain = m.Reply() == "" && bytes.Contains(m.Subject(), []byte("$KV."))
		c.splitNative = m.Reply() == "" && bytes.HasPrefix(m.Subject(), []byte("kv."))
		return c.splitPlain || c.splitNative
	}
	if c.splitNative || c.unanswered > nativeUnansweredMax {
		return true
	}
	// Only the subjects of the KeyValue API begin with $.
	return (c.splitPlain || c.unanswered > unansweredMax) && bytes.HasPrefix(c.lastRoute(), []byte("$"))
}

func (c *Throttle) mustWait(m natsx.Partial) bool {
	return c.all.exceeds(clientPart) && c.publishes(m)
}

// payDebt pauses a publisher while its user is in debt. That can go on for minutes, during which the client's PONGs are queued behind
// its writes. The client may also have closed its socket. A PING would then reset the connection, and lose the unread writes.
func (c *Throttle) payDebt(m natsx.Partial) {
	if c.behind = c.behind && (c.all.debtsEnded() || c.all.owes(c.principal, -debtLingers)); c.behind {
		c.all.noteBehind()
	}
	if !c.all.owes(c.principal, 0) || !c.publishes(m) {
		return
	}
	c.behind = true
	end := time.Now().Add(debtPauseMax)
	inDebt := func() bool {
		c.all.noteBehind()
		return c.all.owes(c.principal, 0) && time.Now().Before(end)
	}
	natsx.PostponePing(c.client, pingAfterPause)
	if m.Size() > fair.LargeBytes {
		m.Without(func() { c.pause(inDebt) })
	} else {
		c.pause(func() bool { return inDebt() && c.publishes(m) })
	}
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

// pause blocks as long as the function while returns true. It polls at random times, so that paused clients resume one after
// another.
func (c *Throttle) pause(while func() bool) {
	id := c.client.GetID()
	c.all.paused.Store(id, nil)
	defer c.all.paused.Delete(id)
	for while() {
		time.Sleep(flowPollMin + rand.N(flowPollMax))
	}
}
