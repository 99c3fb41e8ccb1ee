// Package localroute implements a NATS route connection from this process to its own embedded NATS server.
//
// It depends on the protocol between NATS servers, which nats-server does not promise to keep: see
// package natsx. The tests in natsbus's routelocal_test.go fail if an upgrade changes it.
package localroute

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// backlogMax bounds the data that waits to be written to a local route. Beyond backlogMax, Send accepts only messages of up
	// to smallBytes, such as errors. Beyond twice backlogMax, it accepts none.
	//
	// backlogMax is also how many bytes of queued requests, and of queued large replies, one sender may have. For small replies,
	// a sender may have half as much.
	backlogMax = 64 << 20
	smallBytes = 1 << 10
	// backlogBusy is the amount of unwritten data above which AwaitRoom waits, and replies are queued separately for each sender.
	backlogBusy = 1 << 20
	// UnreadBytes is how much data the server may have queued for the route before it slows down the clients that publish to it.
	UnreadBytes = 2 << 20
	// bufferBytes is the size of the read buffer, which also bounds a protocol line.
	bufferBytes = 128 << 10
	// queueGroup is the queue group of a local route's subscriptions.
	queueGroup = "kvorum"
)

// Msg is a message that a client has published. Header and Data are only valid until the
// handler returns.
type Msg struct {
	Account        string // empty for anonymous clients; see natsbus.AccountPrincipal
	Subject, Reply string
	Header, Data   []byte
	Sender         fair.Sender

	owned bool // Header and Data are not parts of the read buffer
}

// IsReply reports whether a message is one of Kvorum's own replies, which must not be executed as a request. A client could
// otherwise get around the permissions on a NATS hub by choosing a request subject as its reply subject.
func (m *Msg) IsReply() bool {
	return m.Reply == "" && bytes.Contains(m.Header, []byte("\r\n"+api.HeaderNode+":"))
}

// Handler receives what arrives on a local route. Each sender's messages arrive in order, and a change of subscriptions (see
// Interest) arrives no later than the messages that followed it. A Handler's methods must not block.
type Handler interface {
	Message(*Msg)
	// Interest reports that a subject got its first subscriber on this server, or lost its last.
	// Queue subscriptions are not reported, nor are wildcards, except for a final ".*", which the reply inboxes of clients have.
	Interest(account, subject string, present bool)
}

// Route is a NATS route connection from this process to its own server. Unlike a client connection, a route can deliver a message
// to an inbox under another subject, as JetStream does. It can also send and receive in the accounts of all principals. It
// reaches the clients and leaf nodes of this server only.
//
// No permissions apply to it: see natsbus.ValidInbox.
type Route struct {
	conn    net.Conn
	cfg     Config
	handler Handler
	in      input
	done    chan struct{}
	stopped sync.WaitGroup

	largeReplies, smallReplies *fair.Pool

	mu      sync.Mutex
	pending *sync.Cond // signaled when there is something to write
	room    *sync.Cond // signaled when the writing goroutine has taken the data in r.out
	out     []byte
	replies fair.Queue[queuedReply]
	pongs   []chan struct{}
	err     error
}

// Config describes the server at the other end of a route.
type Config struct {
	Greeting []byte   // the route's CONNECT and INFO
	Subjects []string // what Subscribe subscribes to
	// DefaultAccount is the account of anonymous clients, for which Msg and Outgoing use the empty name. Subscriptions in
	// PrivateAccount are not reported to Handler.Interest.
	DefaultAccount, PrivateAccount string
	// User returns the user whose share of the queue an account's messages count toward, or "" for anonymous clients.
	User func(account string) string
	// OnPlain, if not nil, is called for each message without a reply subject, and must not block.
	OnPlain func(account string)
	// MessageBytesMax bounds a message. A larger one ends the route.
	MessageBytesMax int
}

// Start runs a route on a connection. start is called with the route and returns its handler, before any message is delivered.
func Start(conn net.Conn, cfg Config, start func(*Route) Handler) *Route {
	r := &Route{conn: conn, cfg: cfg, done: make(chan struct{}), out: cfg.Greeting}
	r.largeReplies, r.smallReplies = fair.NewPool(backlogMax), fair.NewPool(backlogMax/2)
	r.pending, r.room = sync.NewCond(&r.mu), sync.NewCond(&r.mu)
	r.handler = start(r)
	r.stopped.Go(func() { r.fail(r.read()) })
	r.stopped.Go(func() { r.fail(r.write()) })
	return r
}

// LimitSocketBuffers is a net.Dialer.Control function that keeps the socket buffers small. Waiting messages then stay in this
// process's queues, which serve the senders fairly.
func LimitSocketBuffers(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		for _, option := range []int{syscall.SO_RCVBUF, syscall.SO_SNDBUF} {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, option, 2*bufferBytes) // if this fails, the default buffers only add delay
		}
	})
}

// Subscribe subscribes to the route's subjects in an account.
func Subscribe(r *Route, account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range r.cfg.Subjects {
		r.out = fmt.Appendf(r.out, "RS+ %s %s %s 1\r\n", account, subject, queueGroup)
	}
	r.pending.Signal()
}

// Unsubscribe undoes Subscribe.
func Unsubscribe(r *Route, account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range r.cfg.Subjects {
		r.out = fmt.Appendf(r.out, "RS- %s %s %s\r\n", account, subject, queueGroup)
	}
	r.pending.Signal()
}

// Subjects returns what Subscribe subscribes to, or nil if the route is nil or has ended.
func Subjects(r *Route) []string {
	if r == nil || r.Err() != nil {
		return nil
	}
	return r.cfg.Subjects
}

// Backlog returns the bytes of the plain messages (those without a reply subject) that are queued for the handler, plus the
// result of the handler's own Backlog method. It returns 0 if the handler has no such method, or if r is nil or has ended.
func Backlog(r *Route) int64 {
	if r == nil {
		return 0
	}
	h, ok := r.handler.(interface{ Backlog() int64 })
	if !ok {
		return 0
	}
	select {
	case <-r.done:
		return 0
	default:
		return r.in.plainBytes.Load() + h.Backlog()
	}
}

// Flush returns when the server has processed all that was sent.
func (r *Route) Flush(ctx context.Context) error {
	pong := make(chan struct{})
	r.mu.Lock()
	r.out, r.pongs = append(r.out, "PING\r\n"...), append(r.pongs, pong)
	r.pending.Signal()
	r.mu.Unlock()
	select {
	case <-pong:
		return nil
	case <-r.done:
		return r.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Outgoing is a message to an inbox in an account. No subject may contain white space.
type Outgoing struct {
	Account, Inbox string
	Reply          []byte
	// Subject, if not empty, is what the subscriber sees in place of the inbox. Reply must then
	// be a JetStream acknowledgement subject.
	Subject      string
	Header, Data []byte
	// QueueGroups lists the queue groups that get the message, each name followed by a space. If it is set, Reply must be empty.
	QueueGroups []byte
	// Sender, if set, is the sender of the request that this message answers. Under load, replies with a Sender are queued and
	// sent round-robin among senders, and messages without a Sender may overtake them.
	Sender fair.Sender
}

// Send never blocks. It reports false if it dropped the message, because the route has ended or
// its backlog is full.
func (r *Route) Send(m *Outgoing) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.err != nil:
		return false
	case m.Sender.ID != 0 && (r.replies.Len() > 0 || len(r.out) > backlogBusy):
		return r.queueReply(m)
	case (len(r.out) > backlogMax && len(m.Data) > smallBytes) || len(r.out) > 2*backlogMax:
		return false
	}
	r.out = m.append(r.out, r.cfg.DefaultAccount)
	r.pending.Signal()
	return true
}

func (m *Outgoing) append(b []byte, defaultAccount string) []byte {
	account := cmp.Or(m.Account, defaultAccount)
	verb := "RMSG "
	if len(m.Header) > 0 {
		verb = "HMSG "
	}
	b = append(append(append(append(append(b, verb...), account...), ' '), m.Inbox...), ' ')
	if len(m.QueueGroups) > 0 {
		b = append(append(b, "| "...), m.QueueGroups...)
	}
	if len(m.Reply) > 0 {
		b = append(b, m.Reply...)
		if m.Subject != "" {
			b = append(append(b, '@'), m.Subject...)
		}
		b = append(b, ' ')
	}
	if len(m.Header) > 0 {
		b = append(strconv.AppendInt(b, int64(len(m.Header)), 10), ' ')
	}
	b = append(strconv.AppendInt(b, int64(len(m.Header)+len(m.Data)), 10), "\r\n"...)
	return append(append(append(b, m.Header...), m.Data...), "\r\n"...)
}

// AwaitRoom returns when little data is waiting to be written to the route. The server reads from a route no matter how slow the
// subscribers are, so AwaitRoom never waits for a client.
func (r *Route) AwaitRoom() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.err == nil && len(r.out) > backlogBusy {
		r.room.Wait()
	}
}

// Done is closed when the route has ended.
func (r *Route) Done() <-chan struct{} { return r.done }

// Err is why the route has ended, or nil.
func (r *Route) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Close ends the route. The handler is not called after Close has returned.
func (r *Route) Close() {
	r.fail(net.ErrClosed)
	r.stopped.Wait()
}

func (r *Route) fail(err error) {
	r.mu.Lock()
	first := r.err == nil
	if first {
		r.err = err
		close(r.done)
		r.pending.Broadcast()
		r.room.Broadcast()
	}
	r.mu.Unlock()
	if first {
		r.conn.Close()
	}
}

func (r *Route) write() error {
	var spare []byte
	for {
		r.mu.Lock()
		for r.err == nil && len(r.out) == 0 && r.replies.Len() == 0 {
			r.pending.Wait()
		}
		out, large := r.takeReplies(r.out)
		err := r.err
		r.out = spare[:0]
		r.room.Broadcast()
		r.mu.Unlock()
		for _, b := range [...][]byte{out, large} {
			if err == nil && len(b) > 0 {
				_, err = r.conn.Write(b)
			}
		}
		if err != nil {
			return err
		}
		spare = out
		if cap(spare) > 4*backlogBusy {
			spare = nil
		}
	}
}

func (r *Route) read() error {
	buffer := bufio.NewReaderSize(r.conn, bufferBytes)
	threshold := behindBytes
	_, secure := r.conn.(*tls.Conn)
	if secure { // a read returns one TLS record, which has at most half of behindBytes
		threshold /= 4
	}
	in := &r.in
	in.Handler, in.user, in.onPlain, in.start = r.handler, r.cfg.User, r.cfg.OnPlain, r.stopped.Go
	in.behind, in.shares = func() bool { return buffer.Buffered() > threshold }, fair.NewPool(backlogMax)
	defer in.close()
	p := parser{cfg: r.cfg, in: buffer, handler: in}
	for {
		verb, err := p.next()
		if err != nil {
			return err
		}
		if verb == "" {
			continue
		}
		r.mu.Lock()
		if verb == "PING" {
			r.out = append(r.out, "PONG\r\n"...)
			r.pending.Signal()
		} else if len(r.pongs) > 0 {
			close(r.pongs[0])
			r.pongs = r.pongs[1:]
		}
		r.mu.Unlock()
	}
}
