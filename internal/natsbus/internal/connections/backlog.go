package connections

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// lateMax bounds how long events are delayed while SendEvent waits for slow subscribers.
	lateMax = 2 * time.Second
	// After a measurement or a large reply, WatchBacklog polls every alertPoll for alertFor, while closed subscribers reconnect.
	alertPoll = 5 * time.Millisecond
	alertFor  = 5 * time.Second
)

// SendEvent sends an event on a local route. After each BacklogMax/4 bytes, it waits until the subscribers' unread bytes are
// within BacklogMax. Subscribers are closed at once if the copies of a single event raise those bytes to 1.5 times BacklogMax.
func (t *Table) SendEvent(interest natsx.Interest, route *localroute.Route, m *localroute.Outgoing) bool {
	copies, step := int64(len(m.Inbox)+len(m.Header)+len(m.Data))*int64(interest.Copies(m.Inbox)), t.BacklogMax/4
	if t.unmeasured.Add(copies) < step {
		return route.Send(m)
	}
	t.unmeasured.Store(0)
	idle, b := time.Since(t.waitEnded), t.newBacklog()
	if !route.Send(m) {
		return false
	}
	delivering, delivered := context.WithCancel(context.Background())
	go func() {
		defer delivered()
		_ = route.Flush(delivering) // the next Send reports the end of the route
	}()
	for copies > step && wait.Sleep(delivering, wait.PauseMin) {
		b.reduce(t.BacklogMax / 2 * 3)
	}
	<-delivering.Done()
	t.awaitRoom(b, idle)
	return true
}

// awaitRoom waits until the backlog is within BacklogMax, and closes subscribers if events would be delayed by more than lateMax.
// The delays of successive calls add up; idle, the time since the last call ended, is subtracted from their sum.
func (t *Table) awaitRoom(b *backlog, idle time.Duration) {
	onTime := time.Now().Add(-max(0, t.late-idle))
	for time.Since(onTime) < lateMax && b.measure() > t.BacklogMax {
		time.Sleep(wait.PauseMin)
	}
	t.late = min(time.Since(onTime), lateMax)
	if t.late == lateMax {
		b.reduce(t.BacklogMax)
	}
	t.waitEnded = time.Now()
}

// WatchBacklog closes subscribers when their backlog exceeds BacklogMax by three quarters, until done is closed. Replies do not wait for
// the backlog, and they also come from fan-outs and other nodes. So it measures whenever the server has sent a quarter of the limit.
func (t *Table) WatchBacklog(done <-chan struct{}) {
	count := natsx.SentBytes(t.srv)
	var measured int64
	var alertUntil time.Time
	for {
		if sent := count(); sent-measured >= t.BacklogMax/4 {
			t.newBacklog().reduce(t.BacklogMax / 4 * 7)
			measured, alertUntil = sent, time.Now().Add(alertFor)
		}
		pause := alertPoll
		if time.Now().After(alertUntil) {
			pause = wait.Aligned(wait.Tick)
		}
		select {
		case <-done:
			return
		case <-t.LargeReply:
			alertUntil = time.Now().Add(alertFor)
		case <-time.After(pause):
		}
	}
}

// backlog has the unread messages of the subscribers, both in the server and in their sockets.
type backlog struct {
	clients, links []*subscriber
	warn           func(format string, args ...any)
}

type subscriber struct {
	id     uint64 // older connections have lower ids
	socket subscriberSocket
	unread func() (inServer, inSocket int64)
	// bytes and magnitude are the results of the last measurement. Backlogs of the same magnitude differ by less than a factor of two.
	bytes     int64
	magnitude int
}

// subscriberSocket is a TCP connection.
type subscriberSocket interface {
	syscall.Conn
	SetLinger(seconds int) error
	Close() error
}

func (t *Table) newBacklog() *backlog {
	b := &backlog{warn: t.srv.Warnf}
	for _, c := range t.Subscribers() {
		conn, open := natsx.Socket(c).(subscriberSocket)
		s := &subscriber{id: c.GetID(), socket: conn}
		queued := natsx.Queued(c)
		s.unread = func() (inServer, inSocket int64) {
			if bytes, err := embedded.Unacknowledged(conn); err == nil {
				return queued(), int64(bytes)
			}
			return 0, 0 // a closed connection keeps its counter
		}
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
		inServer, inSocket := s.unread()
		// A write counts in the server until all of it is in the socket, so the sum grows during a write. The maximum does not.
		s.bytes, s.magnitude = inServer+inSocket, bits.Len64(uint64(max(inServer, inSocket)))
		bytes += s.bytes
	}
	return bytes
}

// reduce closes subscribers if the backlog exceeds a limit. Clients and leaf links may each keep half of the limit, so slow
// clients cannot get a leaf link closed, nor the reverse.
func (b *backlog) reduce(limit int64) {
	if b.measure() <= limit {
		return
	}
	before := len(b.clients) + len(b.links)
	b.clients, b.links = closeLargest(b.clients, limit/2), closeLargest(b.links, limit/2)
	b.warn("closed %d connections of slow subscribers, because their unread messages exceeded %d MiB in total", before-len(b.clients)-len(b.links), limit>>20)
}

// closeLargest keeps the subscribers with the smallest backlogs that fit into room, and resets the sockets of the others. An
// orderly close would keep their buffers until they read. Among similar backlogs the oldest connections are kept, so that they
// can catch up while the others reconnect.
func closeLargest(all []*subscriber, room int64) (kept []*subscriber) {
	slices.SortFunc(all, func(x, y *subscriber) int {
		return cmp.Or(cmp.Compare(x.magnitude, y.magnitude), cmp.Compare(x.id, y.id))
	})
	for _, s := range all {
		if s.bytes <= room {
			room -= s.bytes
			kept = append(kept, s)
			continue
		}
		// Close waits for the goroutine that is writing to the socket. The delivery goes on meanwhile, so the measurements must too.
		_ = s.socket.SetLinger(0) // both fail only if the socket is closed
		go s.socket.Close()
	}
	return kept
}
