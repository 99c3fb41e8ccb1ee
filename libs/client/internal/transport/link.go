package transport

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/shared/retry"
)

const (
	// checkEvery is how often the socket is checked while a ping is unanswered. Silence is measured by counting checks, so that
	// the time for which the process was suspended does not count.
	checkEvery = 100 * time.Millisecond
	// busyBytes is how many bytes must be transferred while a ping is unanswered for the connection to count as busy.
	busyBytes = 4 << 10
	// A connection with subscriptions is pinged if it has received nothing for quietEvery. A healthy watch receives progress
	// messages more often than that.
	quietEvery = time.Second
	// A connection that receives at least streamMessages messages within quietEvery counts as receiving a steady stream, such as
	// a watch's progress messages. If the stream stops, the node may be partitioned, and its health is checked. The health check
	// gets fewer replies than streamMessages, so it does not count as a stream itself.
	streamMessages = 3
)

// link monitors the NATS connection. It reports when the connection breaks, lets concurrent calls share a ping, and reconnects if
// the server stops responding.
type link struct {
	nc       *nats.Conn
	dialer   *dialer          // nil if the connection is the caller's, or within this process
	failover *failoverMonitor // nil if the connection is not moved off a partitioned node
	events   chan nats.Status
	closed   context.Context // ends when the client is closed
	finish   context.CancelFunc

	busy        atomic.Int64 // see BusyTime
	uploading   atomic.Int64 // see retry.Silence.Uploading
	interrupted atomic.Int64 // see retry.Silence.Interrupted

	mu     sync.Mutex
	ctx    context.Context // ends when the current connection breaks
	cancel context.CancelFunc
	// nextPong is closed when the next ping has been answered, has failed, or was skipped because the connection is down. It is
	// nil if nobody waits for a ping.
	nextPong chan struct{}
	pinging  bool
}

func newLink(nc *nats.Conn, d *dialer, f *failoverMonitor) *link {
	l := &link{nc: nc, dialer: d, failover: f, events: nc.StatusChanged(nats.RECONNECTING, nats.CLOSED)}
	l.closed, l.finish = context.WithCancel(context.Background())
	l.ctx, l.cancel = context.WithCancel(l.closed)
	go l.run()
	return l
}

func (l *link) run() {
	quiet := time.NewTicker(quietEvery)
	defer quiet.Stop()
	var lastMessages uint64
	var lastBytes int64
	streaming := false
	for {
		select {
		case <-l.closed.Done():
			return
		case <-quiet.C:
			s := l.dialer.current()
			if s == nil {
				continue
			}
			messages, bytes := l.nc.Stats().InMsgs, s.received.Load()
			if messages == lastMessages && l.nc.NumSubscriptions() > 1 { // one subscription is the inbox for replies
				l.ping()
				if streaming && bytes-lastBytes < busyBytes {
					l.failover.Suspect()
				}
			}
			streaming = messages-lastMessages >= streamMessages || (streaming && messages != lastMessages)
			lastMessages, lastBytes = messages, bytes
		case status, ok := <-l.events:
			if !ok || status == nats.CLOSED {
				l.finish()
				return
			}
			l.mu.Lock()
			l.cancel()
			l.ctx, l.cancel = context.WithCancel(l.closed)
			l.mu.Unlock()
		}
	}
}

// ping requests a ping. It returns a channel that is closed when a ping sent after this call has been answered, or the connection
// has broken.
func (l *link) ping() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nextPong == nil {
		l.nextPong = make(chan struct{})
	}
	if !l.pinging {
		l.pinging = true
		go l.sendPings()
	}
	return l.nextPong
}

func (l *link) sendPings() {
	for {
		l.mu.Lock()
		pong, connection := l.nextPong, l.ctx
		l.nextPong, l.pinging = nil, pong != nil
		l.mu.Unlock()
		if pong == nil {
			return
		}
		if l.nc.IsConnected() {
			ctx, cancel := context.WithTimeout(connection, retry.Never) // nats.go requires a deadline
			if s := l.dialer.current(); s != nil {
				go l.observe(ctx, s)
			}
			_ = l.nc.FlushWithContext(ctx) // if the ping fails, so do the requests in flight
			cancel()
		}
		close(pong)
	}
}

// observe monitors a socket while a ping is unanswered; ctx ends when the pong arrives. While bytes are being transferred, the
// delay counts as BusyTime. If none are transferred for too long (see retry.Silence), observe forces a reconnect.
func (l *link) observe(ctx context.Context, s *socket) {
	checks := time.NewTicker(checkEvery)
	defer checks.Stop()
	// Of the outgoing bytes, only those written before the ping count as progress. The kernel of a hung server would keep
	// acknowledging later requests.
	ahead := s.written.Load()
	start := l.moved(s, ahead)
	last, server := start, l.nc.ConnectedServerId()
	var silence retry.Silence
	var uncounted time.Duration
	var greeting chan retry.Greeting // nil unless a probe runs
	for {
		select {
		case <-ctx.Done():
			return
		case silence.Greeting = <-greeting:
			greeting, silence.GreetedAt = nil, silence.For
			continue
		case <-checks.C:
		}
		silence.For, uncounted = silence.For+checkEvery, uncounted+checkEvery
		if moved := l.moved(s, ahead); moved > last {
			last, silence = moved, retry.Silence{}
		}
		silence.RoundTrip, silence.OnlyAddress = l.RoundTrip(), l.onlyAddress()
		if silence.Uploading = l.uploading.Load(); silence.Uploading > 0 {
			silence.Interrupted = int(l.interrupted.Load())
		}
		if alive := silence.For == 0 || silence.Greeting == retry.SameServer; alive && (silence.Uploading > 0 || last-start >= busyBytes) {
			l.busy.Add(int64(uncounted))
			uncounted = 0
		}
		switch {
		case silence.Leave() && ctx.Err() == nil:
			if silence.Uploading > 0 {
				l.interrupted.Add(1)
			}
			s.discardUnsent()
			if l.dialer.current() == s {
				_ = l.nc.ForceReconnect() // fails only if the connection is closed
			}
			return
		case silence.Probe() && greeting == nil && s.greets.Load():
			result := make(chan retry.Greeting, 1)
			greeting = result
			go func() { result <- l.dialer.probe(s.address, server) }()
		}
	}
}

// moved returns a byte count that grows while the connection makes progress: see socket.moved. If nats.go uses the network
// connection directly (socket.bypassed), the socket counts nothing. moved then returns the bytes of the messages that nats.go has
// received.
func (l *link) moved(s *socket, ahead int64) int64 {
	if s.bypassed {
		return int64(l.nc.Stats().InBytes)
	}
	return s.moved(ahead)
}

// onlyAddress reports whether reconnecting would dial the same address again, and dialer.probe can identify the server at that
// address.
func (l *link) onlyAddress() bool {
	pool := l.nc.ServerPool()
	if len(pool) != 1 || !l.dialer.current().greets.Load() {
		return false
	}
	host := pool[0].URL.Hostname()
	return host == "localhost" || net.ParseIP(host) != nil
}

// BusyTime returns the total time for which pings were delayed by other data on the connection.
func (l *link) BusyTime() time.Duration { return time.Duration(l.busy.Load()) }

// RoundTrip returns the estimated round-trip time to the server, or 0 if it is unknown.
func (l *link) RoundTrip() time.Duration {
	if l.dialer == nil {
		return 0
	}
	return time.Duration(l.dialer.roundTrip.Load())
}

// Current returns a context that ends when the present connection breaks.
func (l *link) Current() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ctx
}

// Closed returns a channel that is closed once the client or its connection is closed for good.
func (l *link) Closed() <-chan struct{} { return l.closed.Done() }

// Over reports whether the client or its connection is closed for good.
func (l *link) Over() bool { return l.closed.Err() != nil }

// Close ends all calls. It leaves the NATS connection open.
func (l *link) Close() {
	l.finish()
	l.nc.RemoveStatusListener(l.events)
}
