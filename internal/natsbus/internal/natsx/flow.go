package natsx

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// ClientMessages returns a function that counts the messages that the server has received from clients.
func ClientMessages(srv *server.Server) func() int64 { return counter(srv, "inClientMsgs") }

// SentBytes returns a function that counts the bytes of the messages that the server has queued for all of its connections.
func SentBytes(srv *server.Server) func() int64 { return counter(srv, "outBytes") }

func counter(srv *server.Server, name string) func() int64 {
	count := field[int64](reflect.ValueOf(srv).Elem().FieldByName("stats"), name)
	return func() int64 { return atomic.LoadInt64(count) }
}

// Counters returns a function that counts the messages from and to a connection, and its subscriptions.
// Unlike the server's reports, it is cheap enough to be called for every connection many times a second.
func Counters(c server.ClientAuthentication) func() (received, delivered int64, subscriptions int) {
	client := reflect.ValueOf(c).Elem()
	mu, stats, subs := field[sync.RWMutex](client, "mu"), client.FieldByName("stats"), client.FieldByName("subs")
	in, out := field[int64](stats, "inMsgs"), field[int64](stats, "outMsgs")
	return func() (int64, int64, int) {
		mu.RLock()
		defer mu.RUnlock()
		return atomic.LoadInt64(in), *out, subs.Len()
	}
}

// LastRoute returns a function that tells where a client's last message was routed: it returns the subject of the matching
// subscription on a route, or nil. Only the callback of InterceptReads may call that function.
func LastRoute(c server.ClientAuthentication) func() []byte {
	return func() []byte {
		targets := reflect.ValueOf(c).Elem().FieldByName("in").FieldByName("rts")
		if targets.Len() == 0 || targets.Index(0).FieldByName("sub").IsNil() {
			return nil
		}
		return *field[[]byte](targets.Index(0).FieldByName("sub").Elem(), "subject")
	}
}

// PauseReading keeps the server from reading a connection, for as long as the function hold returns true and the connection is
// open. A read that is in progress ends first. Closing the connection blocks until the current call of hold returns.
//
// The server has no API for pausing a connection, so PauseReading takes the lock with which Go serializes the reads of a socket.
// That lock is not fair: without an idle processor, the server's reading goroutine always takes it again first. So that goroutine
// must also be blocked between two reads, by interceptedConn.gate or by interruptReader.
func PauseReading(c server.ClientAuthentication, hold func() bool) {
	socket, ok := Socket(c).(syscall.Conn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	pending, begin := context.WithTimeout(context.Background(), interruptFor)
	defer begin()
	if conn, ok := socket.(*interceptedConn); ok {
		conn.gate.Lock()
		defer conn.gate.Unlock()
	} else {
		go interruptReader(pending, c)
	}
	_ = raw.Read(func(uintptr) bool { // both calls fail only if the connection is closed
		begin()
		for {
			if raw.Control(func(uintptr) {}) != nil || !hold() {
				return true
			}
		}
	})
}

// TCPSocket is what Socket returns for an open network connection.
type TCPSocket interface {
	syscall.Conn
	CloseWrite() error
	Close() error
}

// PauseWriting makes the server's writes to a socket block until the socket is closed, or its write deadline passes. Like
// PauseReading, it takes a lock of Go's socket, which also works below TLS and compression. It returns when it has that lock,
// which takes until a write in progress has ended.
func PauseWriting(socket TCPSocket) {
	raw, err := socket.SyscallConn()
	if err != nil { // the socket is closed
		return
	}
	pending, begin := context.WithCancel(context.Background())
	go func() {
		defer begin()
		_ = raw.Write(func(uintptr) bool { begin(); return false })
	}()
	<-pending.Done()
}

// Unwritten returns the bytes that the server has yet to write to a connection.
func Unwritten(c server.ClientAuthentication) (bytes int64) {
	locked(c, func(client reflect.Value) { bytes = *field[int64](client.FieldByName("out"), "pb") })
	return bytes
}

const (
	interruptFor     = 10 * time.Second
	interruptHoldMax = 10 * time.Millisecond
)

// interruptReader briefly holds the connection's mutex whenever messages have arrived. The server's reading goroutine takes that
// mutex after each read, so this gives PauseReading a chance to take the socket's read lock. It is for leaf links, whose reads
// cannot be intercepted because the server would reset their decompression.
func interruptReader(ctx context.Context, c server.ClientAuthentication) {
	count := Counters(c)
	seen, _, _ := count()
	for wait.Sleep(ctx, interruptHoldMax) {
		if received, _, _ := count(); received != seen {
			seen = received
			locked(c, func(reflect.Value) { wait.Sleep(ctx, interruptHoldMax) })
		}
	}
}

// KeepAlive keeps both ends from closing a paused leaf link as stale, while PINGs and PONGs wait behind the link's unread
// messages. It sends an unsolicited PONG, and counts at most one of the server's own PINGs as unanswered.
//
// KeepAlive must not be called from the function hold of PauseReading. That could deadlock: closing a connection waits for hold
// to return, with the mutex locked that KeepAlive needs.
func KeepAlive(c server.ClientAuthentication) (open bool) {
	locked(c, func(client reflect.Value) {
		writer := *field[*sync.Cond](client.FieldByName("out"), "sg")
		if open = writer != nil; !open {
			return
		}
		unanswered := field[int](client.FieldByName("ping"), "out")
		*unanswered = min(*unanswered, 1)
		queueLine(client, []byte("PONG\r\n"))
		writer.Signal()
	})
	return open
}
