package natsbus

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// This file depends on the protocol between NATS servers, which nats-server does not promise to
// keep: see internal/natsx. The tests in routelocal_test.go fail if an upgrade changes it.

const (
	// routeBacklogMax bounds what waits to be written to a local route. Beyond it, Send drops all
	// but messages of up to routeSmallBytes, such as errors, and those too at twice the size.
	// It is also a single sender's share of the queued replies, with half as much for small ones.
	routeBacklogMax = 64 << 20
	routeSmallBytes = 1 << 10
	// routeBacklogBusy is the backlog from which AwaitRoom waits, and replies are queued by sender.
	routeBacklogBusy = 1 << 20
	// routeUnreadBytes is the server's backlog for the route at which it slows down publishers.
	routeUnreadBytes = 2 << 20
	// routeBufferBytes is the size of the read buffer, which also bounds a protocol line.
	routeBufferBytes = 128 << 10
	// routeQueue is the queue group of a local route's subscriptions.
	routeQueue = "kvorum"
)

// RouteMsg is a message that a client has published. Header and Data are only valid until the
// handler returns.
type RouteMsg struct {
	Account        string // empty for anonymous clients; see AccountPrincipal
	Subject, Reply string
	Header, Data   []byte
	Sender         fair.Sender

	owned bool // Header and Data are not parts of the read buffer
}

// RouteHandler gets what arrives on a local route: the messages of each sender in order, and
// changes of interest no later than the messages that followed them. Its methods must not block.
type RouteHandler interface {
	Message(*RouteMsg)
	// Interest reports that a subject got its first subscriber on this server, or lost its last.
	// Wildcards and queue subscriptions are not reported.
	Interest(account, subject string, present bool)
}

// LocalRoute is a route from this process to its own server. Unlike a client connection, it
// can deliver a message to an inbox under another subject, as JetStream does, and it takes part in
// the accounts of all principals. It reaches the clients and leaf nodes of this server only.
//
// No permissions apply to it: see ValidInbox.
type LocalRoute struct {
	conn     net.Conn
	subjects []string
	handler  RouteHandler
	done     chan struct{}
	stopped  sync.WaitGroup

	largeReplies, smallReplies *fair.Pool

	mu      sync.Mutex
	pending *sync.Cond // out is not empty
	room    *sync.Cond // out was taken
	out     []byte
	replies fair.Queue[queuedReply]
	pongs   []chan struct{}
	err     error
}

// OpenRoute opens the local route, and subscribes to the subjects for all present and future
// principals. A server has one at a time. start gets the route before h gets anything.
func (b *ClientBus) OpenRoute(ctx context.Context, subjects []string, start func(*LocalRoute) RouteHandler) (*LocalRoute, error) {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	conn, err := b.dialSelf(ctx)
	if err != nil {
		return nil, fmt.Errorf("open a route to the node's own server: %w", err)
	}
	r := &LocalRoute{conn: conn, subjects: subjects, done: make(chan struct{})}
	r.largeReplies, r.smallReplies = fair.NewPool(routeBacklogMax), fair.NewPool(routeBacklogMax/2)
	id := "local-" + nuid.Next()
	r.pending, r.room = sync.NewCond(&r.mu), sync.NewCond(&r.mu)
	r.out = b.routeGreeting(id)
	r.handler = start(r)
	r.stopped.Go(func() { r.fail(r.read()) })
	r.stopped.Go(func() { r.fail(r.write()) })

	l := b.logins
	l.mu.Lock()
	l.route.Store(r)
	r.subscribe(accountKV)
	for account := range l.accounts {
		r.subscribe(account)
	}
	l.mu.Unlock()
	if err := r.Flush(ctx); err != nil {
		r.Close()
		return nil, fmt.Errorf("open a route to the node's own server: %w", err)
	}
	natsx.ThrottleProducers(b.server.srv, id, routeUnreadBytes)
	natsx.DisableTimeouts(b.server.srv, id) // both ends are in this process, so a delay only means that it is busy
	return r, nil
}

func (b *ClientBus) routeGreeting(id string) []byte {
	// The gossip mode keeps the server from telling the others, which would dial this route.
	return fmt.Appendf(nil, `CONNECT {"verbose":false,"user":%q,"pass":%q,"name":%[3]q,"cluster":%[4]q,"headers":true}`+"\r\n"+
		`INFO {"server_id":%[3]q,"server_name":%[3]q,"host":"127.0.0.1","headers":true,"proto":1,"gossip_mode":1}`+"\r\n",
		routeUser, routePassword("client", b.cfg.Secret), id, b.server.srv.ClusterName())
}

func (b *ClientBus) dialSelf(ctx context.Context) (net.Conn, error) {
	address := b.server.srv.ClusterAddr()
	if address == nil {
		return nil, net.ErrClosed
	}
	dialer := net.Dialer{Control: limitSocketBuffers} // it takes the unspecified address for this machine
	if b.cfg.RouteTLS == nil {
		return dialer.DialContext(ctx, "tcp", address.String())
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: b.cfg.RouteTLS}).DialContext(ctx, "tcp", address.String())
}

// limitSocketBuffers keeps the backlog out of the kernel, where senders cannot take turns.
func limitSocketBuffers(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		for _, option := range []int{syscall.SO_RCVBUF, syscall.SO_SNDBUF} {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, option, 2*routeBufferBytes) // the default only delays more
		}
	})
}

// localRoutes is 1 while the server has a local route, which it counts as another server.
func (l *logins) localRoutes() int {
	if r := l.route.Load(); r != nil && r.Err() == nil {
		return 1
	}
	return 0
}

// extendRoute subscribes in a new account, before its first client can send a request.
func (l *logins) extendRoute(account string) {
	if r := l.route.Load(); r != nil {
		r.subscribe(account)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = r.Flush(ctx) // the client is let in anyway, and may see "no responders" for a moment
	}
}

func (r *LocalRoute) subscribe(account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range r.subjects {
		r.out = fmt.Appendf(r.out, "RS+ %s %s %s 1\r\n", account, subject, routeQueue)
	}
	r.pending.Signal()
}

func (r *LocalRoute) unsubscribe(account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, subject := range r.subjects {
		r.out = fmt.Appendf(r.out, "RS- %s %s %s\r\n", account, subject, routeQueue)
	}
	r.pending.Signal()
}

// Flush returns when the server has processed all that was sent.
func (r *LocalRoute) Flush(ctx context.Context) error {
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
	// Sender, if set, is that of the request that this answers. Under load the reply then waits for
	// that sender's turn, and messages without one may overtake it.
	Sender fair.Sender
}

// Send never blocks. It reports false if it dropped the message, because the route has ended or
// its backlog is full.
func (r *LocalRoute) Send(m *Outgoing) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.err != nil:
		return false
	case m.Sender.ID != 0 && (r.replies.Len() > 0 || len(r.out) > routeBacklogBusy):
		return r.queueReply(m)
	case len(r.out) > routeBacklogMax && len(m.Data) > routeSmallBytes || len(r.out) > 2*routeBacklogMax:
		return false
	}
	r.out = m.append(r.out)
	r.pending.Signal()
	return true
}

func (m *Outgoing) append(b []byte) []byte {
	account := m.Account
	if account == "" {
		account = accountKV
	}
	verb := "RMSG "
	if len(m.Header) > 0 {
		verb = "HMSG "
	}
	b = append(append(append(append(append(b, verb...), account...), ' '), m.Inbox...), ' ')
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

// AwaitRoom returns when the backlog is small. The server takes messages from a route however slow
// their subscribers are, so this waits for no client.
func (r *LocalRoute) AwaitRoom() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.err == nil && len(r.out) > routeBacklogBusy {
		r.room.Wait()
	}
}

// Done is closed when the route has ended.
func (r *LocalRoute) Done() <-chan struct{} { return r.done }

// Err is why the route has ended, or nil.
func (r *LocalRoute) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Close ends the route. The handler is not called after it has returned.
func (r *LocalRoute) Close() {
	r.fail(net.ErrClosed)
	r.stopped.Wait()
}

func (r *LocalRoute) fail(err error) {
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

func (r *LocalRoute) write() error {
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
		if cap(spare) > 4*routeBacklogBusy {
			spare = nil
		}
	}
}

func (r *LocalRoute) read() error {
	buffer := bufio.NewReaderSize(r.conn, routeBufferBytes)
	in := &routeInput{
		RouteHandler: r.handler, behind: func() bool { return buffer.Buffered() > routeBehindBytes },
		start: r.stopped.Go, shares: fair.NewPool(routeQueueShare),
	}
	defer in.close()
	p := routeParser{in: buffer, handler: in}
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

// routeParser reads what a server sends on a route.
type routeParser struct {
	in      *bufio.Reader
	handler RouteHandler
	msg     RouteMsg
	fields  [][]byte
}

var errRouteProtocol = errors.New("unexpected line on the local route")

// next handles one operation. It returns PING or PONG if it was one of those.
func (p *routeParser) next() (verb string, err error) {
	line, err := p.in.ReadSlice('\n')
	if err != nil {
		return "", err
	}
	// Not bytes.Fields: subjects may contain what Unicode counts as white space.
	f := p.fields[:0]
	for field := range bytes.SplitSeq(bytes.TrimRight(line, "\r\n"), []byte{' '}) {
		if len(field) > 0 {
			f = append(f, field)
		}
	}
	p.fields = f
	if len(f) == 0 {
		return "", errRouteProtocol
	}
	switch string(f[0]) {
	case "RMSG":
		err = p.message(f[1:], 1)
	case "HMSG":
		err = p.message(f[1:], 2)
	case "RS+", "RS-":
		if len(f) == 3 && string(f[1]) != accountFeed && literal(f[2]) {
			p.handler.Interest(accountName(f[1]), string(f[2]), f[0][2] == '+')
		}
	case "PING":
		return "PING", nil
	case "PONG":
		return "PONG", nil
	case "INFO", "CONNECT", "+OK":
	default:
		err = fmt.Errorf("%w: %.200q", errRouteProtocol, line)
	}
	return "", err
}

// message reads ACCOUNT SUBJECT [REPLY | + REPLY QUEUES | "|" QUEUES] [HEADER_SIZE] SIZE, and the payload.
func (p *routeParser) message(f [][]byte, sizes int) error {
	if len(f) < 2+sizes {
		return errRouteProtocol
	}
	size, err := strconv.Atoi(string(f[len(f)-1]))
	header := 0
	if err == nil && sizes == 2 {
		header, err = strconv.Atoi(string(f[len(f)-2]))
	}
	if err != nil || header < 0 || header > size || size > 2*leafInboundBytesMax { // a leaf node may send more than a client
		return errRouteProtocol
	}
	m := &p.msg
	*m = RouteMsg{Account: accountName(f[0]), Subject: string(f[1])}
	switch between := f[2 : len(f)-sizes]; {
	case len(between) == 1:
		m.Reply = string(between[0])
	case len(between) > 1 && string(between[0]) == "+":
		m.Reply = string(between[1])
	}
	var payload []byte
	if size+2 <= p.in.Size() {
		if payload, err = p.in.Peek(size + 2); err == nil {
			_, err = p.in.Discard(size + 2) // the bytes stay until the next read
		}
	} else {
		payload, m.owned = make([]byte, size+2), true
		_, err = io.ReadFull(p.in, payload)
	}
	if err != nil {
		return err
	}
	m.Header, m.Data = payload[:header], payload[header:size]
	p.handler.Message(m)
	return nil
}

func accountName(account []byte) string {
	if string(account) == accountKV {
		return ""
	}
	return string(account)
}
