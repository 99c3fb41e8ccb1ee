package connections

import (
	"cmp"
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// drainWithin is how long events wait for the subscribers to read a quarter of a full backlog.
const drainWithin = time.Second

// SendEvent sends an event on a local route, and keeps the subscribers' backlog near BacklogMax. It measures that after
// each quarter of the limit, and throughout the delivery of an event whose copies take more.
func (t *Table) SendEvent(interest natsx.Interest, route *localroute.Route, m *localroute.Outgoing) bool {
	size := int64(len(m.Inbox) + len(m.Header) + len(m.Data))
	copies, step := size*int64(interest.Copies(m.Inbox)), t.BacklogMax/4
	if t.unmeasured.Add(copies) < step {
		return route.Send(m)
	}
	t.unmeasured.Store(0)
	b := t.newBacklog()
	if !route.Send(m) {
		return false
	}
	delivering, delivered := context.WithCancel(context.Background())
	go func() {
		defer delivered()
		_ = route.Flush(delivering) // the next Send reports the end of the route
	}()
	for copies > step && wait.Sleep(delivering, time.Millisecond) {
		if b.measure() > b.limit {
			interest.Pause(m.Inbox, size, b.reduce)
		}
	}
	<-delivering.Done()
	if b.measure() > b.limit {
		b.reduce()
	}
	if b.closed > 0 {
		t.srv.Warnf("closed %d connections of slow subscribers, because their unread messages exceeded %d MiB in total", b.closed, b.limit>>20)
	}
	return true
}

// backlog is what waits for the subscribers, in the server and in their sockets. Its methods take no lock of the server.
type backlog struct {
	limit          int64
	clients, links []*subscriber
	closed         int
}

type subscriber struct {
	socket socket
	queued func() int64
	bytes  int64 // at the last measurement
}

// socket is a TCP connection.
type socket interface {
	syscall.Conn
	SetLinger(seconds int) error
	Close() error
}

func (t *Table) newBacklog() *backlog {
	b := &backlog{limit: t.BacklogMax}
	for _, c := range t.subscribers() {
		conn, open := natsx.Socket(c).(socket)
		switch {
		case !open:
		case c.Kind() == server.LEAF:
			b.links = append(b.links, &subscriber{socket: conn, queued: natsx.Queued(c)})
		default:
			b.clients = append(b.clients, &subscriber{socket: conn, queued: natsx.Queued(c)})
		}
	}
	return b
}

func (b *backlog) measure() (bytes int64) {
	for _, s := range slices.Concat(b.clients, b.links) {
		s.bytes = s.queued() + int64(embedded.Unacknowledged(s.socket))
		bytes += s.bytes
	}
	return bytes
}

// reduce waits for the subscribers, and otherwise closes some. Clients and leaf links may each keep half of the limit, so
// neither lose their connections for the others.
func (b *backlog) reduce() {
	ctx, cancel := context.WithTimeout(context.Background(), drainWithin)
	defer cancel()
	if !wait.Until(ctx, func() bool { return b.measure() <= b.limit/4*3 }) {
		b.clients = b.closeLargest(b.clients)
		b.links = b.closeLargest(b.links)
	}
}

// closeLargest returns the subscribers with the smallest backlogs that fit into half of the limit, and resets the sockets of the
// others. An orderly close would keep their buffers until they read.
func (b *backlog) closeLargest(all []*subscriber) (kept []*subscriber) {
	slices.SortFunc(all, func(x, y *subscriber) int { return cmp.Compare(x.bytes, y.bytes) })
	room := b.limit / 2
	for _, s := range all {
		room -= s.bytes
		if room >= 0 {
			kept = append(kept, s)
			continue
		}
		_ = s.socket.SetLinger(0) // both fail only if it is closed
		_ = s.socket.Close()
		b.closed++
	}
	return kept
}
