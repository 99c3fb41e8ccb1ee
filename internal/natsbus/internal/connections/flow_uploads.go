package connections

import (
	"context"
	"math"
	"net"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/system/resources"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// smallReadBytes limits each read where memory is scarce, so that the server's read buffer for a connection stays at 8 KiB. The
// server doubles that buffer, up to 64 KiB, whenever a read fills it.
const smallReadBytes = 8<<10 - 1

// Uploads bounds the large messages that a server is reading, or whose replies its clients await. Each such message holds an
// upload slot (a fair.Upload, called a turn in the code). Further large messages wait in their clients' sockets. Without this
// limit, the server would read a message from every connection at once, and the leader would have to buffer or refuse them all.
type Uploads struct {
	// Reads is notified around each read from a client.
	Reads wait.Signal

	turns      *fair.Uploads
	unanswered unansweredRequests
	backlog    func() int64
	backlogMax int64
	scarce     bool
	sockets    socketBuffers

	mu        sync.Mutex // held while awaitBacklog waits
	unchecked int64
}

// NewUploads returns an Uploads that limits the large messages of one server to the given number of bytes. backlog returns the
// bytes of the messages that the server has read and not yet passed on.
func NewUploads(bytes int64, backlog func() int64) *Uploads {
	u := &Uploads{Reads: wait.NewSignal(), turns: fair.NewUploads(bytes), backlog: backlog, backlogMax: bytes / 2, scarce: resources.MemoryIsScarce()}
	u.unanswered.onePerInbox = !u.scarce
	u.sockets.roundTrip = embedded.ShortestRoundTrip
	return u
}

// Limit applies the limit on large messages, and the given throttle, to a client that is logging in. A request holds its upload
// slot until the reply only if served returns true for the request's subject.
func (u *Uploads) Limit(c server.ClientAuthentication, owner Owner, throttle *Throttle, served func(subject string) bool) {
	conn := &uploader{uploads: u, throttle: throttle, served: served, client: c, sender: fair.Named(owner.String()), readBytes: math.MaxInt}
	if socket, ok := natsx.Socket(c).(*net.TCPConn); ok && u.scarce {
		conn.readBytes = smallReadBytes
		if !u.sockets.limitNear(socket) {
			conn.distant = socket
		}
	}
	natsx.InterceptReads(c, conn.beforeRead)
}

// uploader is the upload state of a connection. Only the goroutine that reads the connection uses it.
type uploader struct {
	uploads   *Uploads
	throttle  *Throttle
	served    func(subject string) bool
	sender    fair.Sender
	readBytes int
	distant   socket // a socket with a long round trip, until the size of its receive buffer is decided; otherwise nil
	client    server.ClientAuthentication
	inbox     natsx.Inbox // the reply inbox of the connection's last large request
	replies   *replies    // counts the messages to c.inbox

	// These fields describe the large message that is being read. turn is its upload slot, or nil if there is no such message.
	turn    *fair.Upload
	id      *byte
	size    int
	request bool  // the client awaits a reply to the message
	before  int64 // the number of messages that c.inbox had received before the message's last part was read
}

func (c *uploader) beforeRead(m natsx.Partial) (bytesMax int) {
	c.uploads.Reads.Notify()
	if c.turn != nil && c.id != m.ID() {
		if c.request && !m.Failed() {
			c.turn.Arrived(c.size)
			c.uploads.unanswered.add(c.replies, c.turn, c.before)
		} else {
			c.turn.End()
		}
		c.turn, c.id = nil, nil
	}
	if m.Failed() && c.replies != nil {
		c.replies.closed.Store(true)
	}
	if c.turn == nil { // a paused client must not hold an upload slot
		c.throttle.payDebt(m)
	}
	if c.turn == nil && m.Size() <= fair.LargeBytes {
		return min(c.readBytes, c.throttle.await(m))
	}
	if c.distant != nil {
		c.uploads.sockets.limitExcess(c.distant)
		c.distant = nil
	}
	if c.turn == nil {
		c.turn = c.begin(m)
		// Release the upload slot while the client is paused, so that other clients' requests can use it.
		for c.throttle.mustWait(m) {
			c.turn.End()
			c.throttle.await(m)
			c.turn = c.begin(m)
		}
		c.id, c.size = m.ID(), m.Size()
		c.request = c.served(string(m.Subject())) && c.findInbox(m.Reply())
	}
	if c.request {
		c.before = c.replies.delivered()
	}
	return c.readBytes
}

func (c *uploader) findInbox(reply string) bool {
	inbox, found := natsx.InboxOf(c.client, reply)
	if found && inbox != c.inbox {
		c.inbox, c.replies = inbox, &replies{delivered: inbox.Delivered}
	}
	return found
}

// begin waits for an upload slot for a large message, whose remainder may then be read.
func (c *uploader) begin(m natsx.Partial) *fair.Upload {
	u, size := c.uploads, m.Size()
	turn := u.turns.TryBegin(c.sender, size)
	if turn == nil {
		natsx.WithoutPingLimit(c.client, func() { // the client's PONGs are queued behind the message
			m.Without(func() { turn = u.turns.Begin(context.Background(), c.sender, size) })
		})
	}
	u.awaitBacklog(int64(size))
	return turn
}

// awaitBacklog waits while too much of the data that the server has read is still queued. That slows down the messages that
// release their upload slots early, such as those without a reply subject.
func (u *Uploads) awaitBacklog(size int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.unchecked += size
	if u.unchecked < u.backlogMax/4 {
		return
	}
	u.unchecked = 0
	ctx, cancel := context.WithTimeout(context.Background(), fair.SlowUpload)
	defer cancel()
	wait.Until(ctx, func() bool { return u.backlog() < u.backlogMax })
}
