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

const (
	// Events wait for a full backlog while the subscribers together read drainBytesPerSecond.
	drainBytesPerSecond = 8 << 20
	// That rate is measured over drainPeriod. An event with many copies fills the backlog many times, so
	// the period is shorter once the event has met slow subscribers.
	drainPeriod      = time.Second
	shortDrainPeriod = drainPeriod / 10
)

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
	socket       socket
	queued       func() int64
	acknowledged func() int64 // by its TCP, since it connected
	bytes        int64        // at the last measurement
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
		s := &subscriber{socket: conn, queued: natsx.Queued(c), acknowledged: func() int64 { return embedded.Acknowledged(conn) }}
		switch {
		case !open:
		case c.Kind() == server.LEAF:
			b.links = append(b.links, s)
		default:
			b.clients = append(b.clients, s)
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
	if !b.drains() {
		b.clients = b.closeLargest(b.clients)
		b.links = b.closeLargest(b.links)
	}
}

// drains waits until the backlog is a quarter below the limit. It reports false if the subscribers are too slow, or if the
// backlog grows by the limit meanwhile: Pause cannot hold back the copies for a connection's further subscriptions.
func (b *backlog) drains() bool {
	period := drainPeriod
	if b.closed > 0 {
		period = shortDrainPeriod
	}
	first := b.measure()
	newlyRead := b.countReading()
	due := time.Now().Add(period)
	for bytes := first; bytes > b.limit/4*3; bytes = b.measure() {
		if bytes-first > b.limit {
			return false
		}
		if time.Now().After(due) {
			if float64(newlyRead()) < drainBytesPerSecond*period.Seconds() {
				return false
			}
			due = time.Now().Add(period)
		}
		time.Sleep(wait.PauseMin)
	}
	return true
}

// countReading returns a function for how much of the measured backlog has been read since its last call. The backlog itself
// would not show that, because the server counts a write to a socket only when all of it is done.
func (b *backlog) countReading() func() int64 {
	all := slices.Concat(b.clients, b.links)
	from, to := make([]int64, len(all)), make([]int64, len(all))
	for i, s := range all {
		from[i] = s.acknowledged()
		to[i] = from[i] + s.bytes
	}
	return func() (read int64) {
		for i, s := range all {
			reached := max(from[i], min(s.acknowledged(), to[i]))
			read += reached - from[i]
			from[i] = reached
		}
		return read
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
