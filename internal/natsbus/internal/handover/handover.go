// Package handover moves the clients of a stopping server to other servers, without losing their requests.
//
// A stock NATS client does not repeat a request when its connection ends. It keeps waiting, and subscribes to the same inbox at
// the next server. So a reply that is published there still completes the request. For each client or leaf link, the server:
//
//  1. subscribes to its inboxes, in its account, and keeps what arrives (tap.go);
//  2. stops writing to it, and waits for a reply. A client that waits for each reply then sends nothing more;
//  3. closes its sending side, and goes on reading until the client has closed the connection;
//  4. publishes the kept replies when the inbox has a subscriber at another server.
//
// No request is sent twice. A reply may arrive twice, and clients ignore the second.
//
// Holding the last requests instead would need no copies of replies. But a held write could then take effect after a later one
// that its client has sent to the next server.
package handover

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// within bounds a handover. With one address and TLS, nats.go waits up to 3 s before it reconnects.
	within = 4 * time.Second
	// stepMax bounds the wait for each of the steps 1 to 3. A client that gets no reply for so long is idle.
	stepMax = 250 * time.Millisecond
	// deliveredAfter is how long the server stays after it has published a reply.
	deliveredAfter = 250 * time.Millisecond
	pollEvery      = 5 * time.Millisecond
	// A client library has one or two inboxes. A leaf link has those of all clients behind it.
	clientInboxesMax, leafInboxesMax = 4, 65_536
	// keptBytesMax bounds all replies that are ever kept. It also ends a reply's circling among servers that stop together.
	keptBytesMax = 64 << 20
)

// Handover is the move of one server's clients. Its methods must be called on one goroutine.
type Handover struct {
	ctx       context.Context
	cancel    context.CancelFunc
	srv       *server.Server
	taps      map[*server.Account]*tap
	clients   map[uint64]*client // those that have been sent away, by the id of the connection
	keptBytes atomic.Int64
}

// client is a client's connection, or a leaf link.
type client struct {
	conn    server.ClientAuthentication
	socket  natsx.TCPSocket
	replied atomic.Bool // a reply has arrived since step 2 began
	// delivered returns the number of messages that the server has queued for it. Those after the first pausedAt are not written.
	delivered func() int64
	pausedAt  atomic.Int64
}

// pause does the first half of step 2. The server's writes must block, because it would stop reading if one failed after step 3.
func (c *client) pause() {
	c.replied.Store(false)
	natsx.PauseWriting(c.socket)
	c.pausedAt.Store(c.delivered())
}

// waits reports whether the client waits for a reply that it will not get on this connection. A leaf link never does: it stays for
// the whole step, so that all clients behind it come to wait.
func (c *client) waits() bool {
	return c.conn.Kind() == server.CLIENT && c.replied.Load() && c.delivered() > c.pausedAt.Load()
}

// Prepare opens a tap in the account of each of the given connections. password is that of the internal users. Prepare must precede
// lame duck mode, in which the server accepts no connection from its own process.
func Prepare(srv *server.Server, password string, ids []uint64) *Handover {
	h := &Handover{srv: srv, taps: map[*server.Account]*tap{}, clients: map[uint64]*client{}}
	h.ctx, h.cancel = context.WithTimeout(context.Background(), within)
	for _, id := range ids {
		conn := cmp.Or(srv.GetClient(id), srv.GetLeafNode(id))
		if conn == nil || h.taps[conn.Account()] != nil {
			continue
		}
		if t, err := h.openTap(conn.Account(), password); err == nil { // without it, the clients are closed as after a crash
			h.taps[conn.Account()] = t
			go wait.Poll(h.ctx, pollEvery, func() bool { t.release(); return false })
		}
	}
	return h
}

// subscribe does step 1 for those of the given connections that have an inbox and have not been sent away, and returns them.
func (h *Handover) subscribe(ids []uint64) (clients []*client) {
	for _, id := range ids {
		conn := cmp.Or(h.srv.GetClient(id), h.srv.GetLeafNode(id))
		if conn == nil || h.clients[id] != nil {
			continue
		}
		socket, open := natsx.Socket(conn).(natsx.TCPSocket)
		inboxes, t := inboxesOf(conn), h.taps[conn.Account()]
		if !open || len(inboxes) == 0 || t == nil {
			continue
		}
		count := natsx.Counters(conn)
		c := &client{conn: conn, socket: socket, delivered: func() int64 { _, n, _ := count(); return n }}
		c.pausedAt.Store(math.MaxInt64)
		t.subscribe(c, inboxes)
		h.clients[id], clients = c, append(clients, c)
	}
	for _, t := range h.taps {
		t.flush()
	}
	return clients
}

// inboxLike matches the subscriptions on which NATS's client libraries receive replies. Messages on a program's own subjects must
// not be published again, because they may have other subscribers.
var inboxLike = regexp.MustCompile(`^(_INBOX\.[^.*>]+|[^*>]+\.[0-9A-Za-z]{22})\.\*$`)

// importedReplies matches the subscription on which a hub's server receives the replies to requests that other accounts have sent
// through a service import.
var importedReplies = regexp.MustCompile(`^_R_\.[0-9A-Za-z]+\.>$`)

func inboxesOf(conn server.ClientAuthentication) (inboxes []string) {
	limit, leaf := clientInboxesMax, conn.Kind() == server.LEAF
	if leaf {
		limit = leafInboxesMax
	}
	for subject := range natsx.Subjects(conn) {
		if (leaf && importedReplies.Match(subject)) || (inboxLike.Match(subject) && accounts.CheckReply(string(subject)) == nil) {
			if inboxes = append(inboxes, string(subject)); len(inboxes) == limit {
				break
			}
		}
	}
	return inboxes
}

// SendAway does steps 1 to 3 for the given connections, and returns when the server has read their last requests. Step 4 goes on
// until Finish. A client gets its inbox with its first request, so a later call can find further ones.
func (h *Handover) SendAway(ids []uint64) {
	clients := h.subscribe(ids)
	// A tap has no copy of a reply that was queued before it subscribed, so that must be written first.
	h.awaitEach(clients, func(c *client) bool { return natsx.Unwritten(c.conn) == 0 })
	for _, c := range clients {
		go c.pause()
	}
	idle := h.awaitEach(clients, func(c *client) bool {
		waits := c.waits()
		if waits {
			_ = c.socket.CloseWrite() // fails if the client has left
		}
		return waits
	})
	for _, c := range idle {
		_ = c.socket.CloseWrite()
	}
	h.awaitEach(clients, h.left)
}

func (h *Handover) left(c *client) bool {
	return h.srv.GetClient(c.conn.GetID()) == nil && h.srv.GetLeafNode(c.conn.GetID()) == nil
}

// awaitEach waits until done has returned true once for each client, for up to stepMax. It returns the other clients.
func (h *Handover) awaitEach(clients []*client, done func(*client) bool) []*client {
	ctx, cancel := context.WithTimeout(h.ctx, stepMax)
	defer cancel()
	rest := slices.Clone(clients)
	wait.Poll(ctx, pollEvery, func() bool {
		rest = slices.DeleteFunc(rest, done)
		return len(rest) == 0
	})
	return rest
}

// Finish is the last Await, and must be called when this process sends no more replies.
func (h *Handover) Finish(worthWaiting func() bool) (left int) {
	defer h.cancel()
	for _, c := range h.clients {
		_ = c.socket.Close() // the server may have closed it
	}
	for _, t := range h.taps {
		t.unsubscribe()
	}
	return h.Await(worthWaiting)
}

// Await returns when all replies that were kept so far are published, when worthWaiting returns false, or when the time is over.
// It returns the number of inboxes whose replies are left.
func (h *Handover) Await(worthWaiting func() bool) (left int) {
	for _, t := range h.taps {
		t.flush()
	}
	wait.Poll(h.ctx, pollEvery, func() bool {
		left = 0
		for _, t := range h.taps {
			left += t.release()
		}
		return left == 0 || !worthWaiting()
	})
	for _, t := range h.taps {
		t.awaitDelivery()
	}
	return left
}
