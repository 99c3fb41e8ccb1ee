package natsbus

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	eventSubject, eventBytes = "kvwatch.routes", 1_000_000
	smallBacklogMax          = 64 << 20 // that of a container with 256 MiB
)

// startWithBacklog returns a server with a leaf port, and a function that sends it an event.
func startWithBacklog(t *testing.T, backlogMax int64) (*ClientBus, func(size int)) {
	_, b := bystander(t, false)
	b.logins.Connections.BacklogMax = backlogMax
	route := must.In(t).Get(b.OpenEventRoute(waittest.Context(t), func() {}))
	t.Cleanup(route.Close)
	return b, func(size int) {
		route.AwaitRoom()
		if !b.SendEvent(route, &Outgoing{Inbox: eventSubject, Data: make([]byte, size)}) {
			t.Error("the route has ended")
		}
	}
}

// rawSubscriber returns a connection that takes only what the test reads.
func rawSubscriber(t *testing.T, b *ClientBus, subjects ...string) *bufio.Reader {
	conn := must.In(t).Get(net.Dial("tcp", strings.TrimPrefix(b.URL(), "nats://")))
	t.Cleanup(func() { conn.Close() })
	must.In(t).Get(io.WriteString(conn, "CONNECT {\"verbose\":false}\r\n"))
	for id, subject := range subjects {
		must.In(t).Get(fmt.Fprintf(conn, "SUB %s %d\r\n", subject, id))
	}
	must.In(t).Get(io.WriteString(conn, "PING\r\n"))
	lines := bufio.NewReader(conn)
	for must.In(t).Get(lines.ReadString('\n')) != "PONG\r\n" {
	}
	return lines
}

// skipMessages reads a number of messages, and the other lines before them.
func skipMessages(r *bufio.Reader, count int) error {
	for count > 0 {
		line, err := r.ReadString('\n')
		if fields := strings.Fields(line); err == nil && len(fields) == 4 && fields[0] == "MSG" {
			_, err = io.CopyN(io.Discard, r, int64(must.OrPanic(strconv.Atoi(fields[3]))))
			count--
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// peakBacklog returns the largest backlog of all clients, with their sockets, that it sees while f runs.
func peakBacklog(b *ClientBus, f func()) (peak int64) {
	queued := map[syscall.Conn]func() int64{}
	for _, c := range b.Connections() {
		if client := b.server.NATS.GetClient(c.ID); client != nil {
			queued[natsx.Socket(client).(syscall.Conn)] = natsx.Queued(client)
		}
	}
	ctx, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		f()
	}()
	wait.Until(context.Background(), func() bool {
		var sum int64
		for socket, inServer := range queued {
			if inSocket, err := embedded.Unacknowledged(socket); err == nil { // a closed one keeps its counter
				sum += int64(inSocket) + inServer()
			}
		}
		peak = max(peak, sum)
		return ctx.Err() != nil
	})
	return peak
}

// Closed subscribers return and get their keys, from this node, another one or a fan-out. No event is sent meanwhile.
func TestSubscribersAreClosedForUnreadReplies(t *testing.T) {
	t.Parallel()
	const backlogMax, replies = 2 << 20, 12
	b, _ := startWithBacklog(t, backlogMax)
	rawSubscriber(t, b, eventSubject, "_INBOX.slow")
	idle, gateway := rawSubscriber(t, b, eventSubject, "_INBOX.idle"), rawSubscriber(t, b, "_INBOX.gateway")
	before, inside := len(b.Connections()), service(t, b)
	for range replies {
		must.OK(t, inside.Publish("_INBOX.slow", make([]byte, eventBytes)))
		must.OK(t, inside.Publish("_INBOX.gateway", make([]byte, eventBytes)))
	}
	mustEventually(t, "a subscriber is closed", func() bool { return len(b.Connections()) < before })
	must.Equal(t, b.server.NATS.NumSlowConsumers(), 0) // it was not one of the server's own limits
	must.OK(t, inside.Publish("_INBOX.idle", nil))
	must.OK(t, skipMessages(idle, 1))
	must.OK(t, skipMessages(gateway, replies))
}

// One event would take six times the limit. The backlog is measured beside the delivery, so it also grows for as long as
// a busy machine does not schedule the measurement. Hence the lowest peak of a few attempts counts.
func TestSlowSubscribersAreClosedDuringAnEvent(t *testing.T) {
	const attempts = 5
	for _, each := range []int{1, 20} {
		bounded := false
		for attempt := 1; attempt <= attempts && !bounded; attempt++ {
			t.Run(fmt.Sprintf("%d subscriptions per connection, attempt %d", each, attempt), func(t *testing.T) {
				b, send := startWithBacklog(t, smallBacklogMax)
				for range 400 / each {
					rawSubscriber(t, b, slices.Repeat([]string{eventSubject}, each)...)
				}
				peak := peakBacklog(b, func() { send(eventBytes) })
				t.Logf("the backlog has reached %d MiB", peak>>20)
				bounded = peak <= 3*smallBacklogMax
				if len(b.Connections()) == 0 {
					t.Error("the subscribers that fit were closed too")
				}
			})
		}
		if !bounded {
			t.Errorf("with %d subscriptions per connection, the backlog exceeded three times the limit in every attempt", each)
		}
	}
}

// The backlog of a link would otherwise count twice.
func TestLeafLinkIsListedOnce(t *testing.T) {
	t.Parallel()
	_, b := bystander(t, false)
	before := len(b.Connections())
	far(t, b, "", nil)
	mustEventually(t, "the link", func() bool { return b.server.NATS.NumLeafNodes() == 1 })
	if got := b.Connections(); len(got) != before+1 {
		t.Errorf("got %v, want one connection more than %d", got, before)
	}
}

// A client that waits for large replies, such as a gateway, is no subscriber.
func TestOnlySlowSubscribersAreClosed(t *testing.T) {
	t.Parallel()
	const backlogMax, size, events, replies = 8 << 20, 10_000, 300, 10
	b, send := startWithBacklog(t, backlogMax)
	var prompt []*nats.Subscription
	for _, nc := range []*nats.Conn{dial(t, b, nats.NoReconnect()), far(t, b, "", nil)} {
		prompt = append(prompt, must.In(t).Get(nc.SubscribeSync(eventSubject)))
	}
	mustEventually(t, "both subscriptions", func() bool { return b.interest.Copies(eventSubject) == 2 })
	gateway, inside := rawSubscriber(t, b, "_INBOX.gateway"), service(t, b)
	for range replies {
		must.OK(t, inside.Publish("_INBOX.gateway", make([]byte, eventBytes)))
	}
	must.OK(t, inside.Flush())
	for range 10 {
		rawSubscriber(t, b, eventSubject)
	}
	for range events {
		send(size)
	}
	const others, fitting = 3, 4
	mustEventually(t, "slow subscribers are closed", func() bool { return len(b.Connections()) <= others+fitting })
	must.OK(t, skipMessages(gateway, replies))
	if closed := b.server.NATS.NumSlowConsumers(); closed > 0 {
		t.Errorf("the server's own limits have closed %d connections", closed)
	}
	for _, sub := range prompt {
		for range events {
			must.In(t).Get(sub.NextMsg(waittest.Timeout))
		}
	}
}
