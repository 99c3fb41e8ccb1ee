package natsx

import (
	"iter"
	"math"
	"net"
	"reflect"
	"runtime"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// ThrottleProducers makes the server stall the clients that publish to the route of the server remoteID, once the route's queue
// reaches three quarters of backlog bytes. The server's own option, MaxPending, cannot be used, because it also sets the queue
// size at which clients are closed as slow consumers.
func ThrottleProducers(srv *server.Server, remoteID string, backlog int64) {
	eachRoute(srv, remoteID, func(client reflect.Value) { *field[int64](client.FieldByName("out"), "mp") = backlog })
}

// DisableTimeouts keeps the server from closing the established route to the server remoteID because of a late PONG or a slow
// write. The server's own options for these timeouts cannot be used, because they apply to all routes.
func DisableTimeouts(srv *server.Server, remoteID string) {
	for fired := true; fired; runtime.Gosched() {
		fired = false
		eachRoute(srv, remoteID, func(client reflect.Value) {
			*field[time.Duration](client.FieldByName("out"), "wdl") = math.MaxInt64
			if timer := field[*time.Timer](client.FieldByName("ping"), "tmr"); *timer == nil || (*timer).Stop() {
				*timer = nil
			} else {
				fired = true // the timer has fired; its function is waiting for the lock, and will set a new timer
			}
		})
	}
}

// eachRoute calls f for each route connection to the server remoteID, while it holds that connection's lock.
func eachRoute(srv *server.Server, remoteID string, f func(client reflect.Value)) {
	s := reflect.ValueOf(srv).Elem()
	mu := field[sync.RWMutex](s, "mu")
	mu.RLock()
	defer mu.RUnlock()
	routes := writable(s, "routes").MapIndex(reflect.ValueOf(remoteID))
	if !routes.IsValid() {
		return
	}
	for _, route := range routes.Seq2() {
		if !route.IsNil() {
			locked(route.Interface().(server.ClientAuthentication), f)
		}
	}
}

// SubjectsPerLock bounds the work that Subjects does under a connection's lock.
const SubjectsPerLock = 256

// Subjects yields the subjects of a connection's subscriptions in random order. The caller must not change the subjects. Unlike
// Connz, Subjects releases the connection's lock after every SubjectsPerLock subscriptions, so that the connection keeps working.
// A subscription that begins or ends meanwhile may or may not be included.
func Subjects(c server.ClientAuthentication) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var subs *reflect.MapIter
		var chunk [][]byte
		for more := true; more; chunk = chunk[:0] {
			locked(c, func(client reflect.Value) {
				if subs == nil {
					subs = client.FieldByName("subs").MapRange()
				}
				for len(chunk) < SubjectsPerLock && subs.Next() {
					chunk = append(chunk, subs.Value().Elem().FieldByIndex(subjectField()).Bytes())
				}
			})
			more = len(chunk) == SubjectsPerLock
			for _, subject := range chunk {
				if !yield(subject) {
					return
				}
			}
		}
	}
}

// subjectField locates subscription.subject. A lookup by name would take most of the time of Subjects.
var subjectField = sync.OnceValue(func() []int {
	subs, _ := clientType().FieldByName("subs")
	subject, _ := subs.Type.Elem().Elem().FieldByName("subject")
	return subject.Index
})

// clientType returns the type of nats-server's private struct for a connection.
func clientType() reflect.Type {
	return reflect.TypeOf((*server.Server).GetClient).Out(0).Elem()
}

// SetMaxSubscriptions sets the subscription limit of one connection. Existing subscriptions are kept.
func SetMaxSubscriptions(c server.ClientAuthentication, n int) {
	locked(c, func(client reflect.Value) { *field[int32](client, "msubs") = int32(n) })
}

// QueueError queues an error message for a client, such as those with which the server refuses a connection at a limit. The
// message is sent when the connection is closed.
func QueueError(c server.ClientAuthentication, refusal error) {
	line := []byte("-ERR '" + refusal.Error() + "'\r\n")
	locked(c, func(client reflect.Value) { queueLine(client, line) })
}

// queueLine adds a line to the output of a locked client.
func queueLine(client reflect.Value, line []byte) {
	out := client.FieldByName("out")
	pending := field[net.Buffers](out, "nb")
	*pending = append(*pending, line)
	*field[int64](out, "pb") += int64(len(line))
}

// RequestPing makes the server forget the round-trip time of a client. The server then sends a PING the next time that Connz
// lists the client, and the client's PONG makes Answered true. Connz does not ping clients that have not named their language in
// CONNECT, so for those, RequestPing fires the ping timer instead.
func RequestPing(c server.ClientAuthentication) {
	locked(c, func(client reflect.Value) {
		rtt, timer := field[time.Duration](client, "rtt"), *field[*time.Timer](client.FieldByName("ping"), "tmr")
		if *rtt != 0 && c.GetOpts().Lang == "" && timer != nil && timer.Stop() {
			timer.Reset(0)
		}
		*rtt = 0
	})
}

// WithoutPingLimit calls the function wait, and meanwhile keeps the server from closing a client for unanswered pings. It must be
// called by the goroutine that reads the connection, because reading a PONG would restore the limit.
func WithoutPingLimit(c server.ClientAuthentication, wait func()) {
	setUnanswered := func(n int) {
		locked(c, func(client reflect.Value) { *field[int](client.FieldByName("ping"), "out") = n })
	}
	setUnanswered(math.MinInt)
	wait()
	setUnanswered(0)
}

// PostponePing keeps the server from pinging a client for a time, and forgets its unanswered pings.
func PostponePing(c server.ClientAuthentication, d time.Duration) {
	locked(c, func(client reflect.Value) {
		ping := client.FieldByName("ping")
		if timer := *field[*time.Timer](ping, "tmr"); timer != nil && timer.Stop() {
			timer.Reset(d)
		}
		*field[int](ping, "out") = 0
	})
}

// Answered reports whether a client has sent a PONG since RequestPing.
func Answered(c server.ClientAuthentication) (answered bool) {
	locked(c, func(client reflect.Value) { answered = *field[time.Duration](client, "rtt") != 0 })
	return answered
}
