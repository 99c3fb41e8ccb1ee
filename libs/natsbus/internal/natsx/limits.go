package natsx

import (
	"math"
	"net"
	"reflect"
	"runtime"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// ThrottleProducers makes the server slow down the clients that publish to the route of another
// server, from three quarters of a backlog on. It has a single option for routes and clients, and
// closes only clients at that backlog.
func ThrottleProducers(srv *server.Server, remoteID string, backlog int64) {
	eachRoute(srv, remoteID, func(client reflect.Value) { *field[int64](client.FieldByName("out"), "mp") = backlog })
}

// DisableTimeouts keeps the server from closing an established route for a late PONG or a slow
// write. Its options for both apply to all routes.
func DisableTimeouts(srv *server.Server, remoteID string) {
	for fired := true; fired; runtime.Gosched() {
		fired = false
		eachRoute(srv, remoteID, func(client reflect.Value) {
			*field[time.Duration](client.FieldByName("out"), "wdl") = math.MaxInt64
			if timer := field[*time.Timer](client.FieldByName("ping"), "tmr"); *timer == nil || (*timer).Stop() {
				*timer = nil
			} else {
				fired = true // its function waits for the lock, and will set a new timer
			}
		})
	}
}

// eachRoute calls f with each connection to another server, under its lock.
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

// SampleSubscriptions returns the number of a connection's subscriptions, and the subjects of up
// to so many random ones.
func SampleSubscriptions(c server.ClientAuthentication, samples int) (n int, subjects [][]byte) {
	locked(c, func(client reflect.Value) {
		subs := client.FieldByName("subs")
		n = subs.Len()
		for it := subs.MapRange(); len(subjects) < samples && it.Next(); {
			subjects = append(subjects, it.Value().Elem().FieldByName("subject").Bytes())
		}
	})
	return n, subjects
}

// SetMaxSubscriptions sets the limit of one connection. Those that it has stay.
func SetMaxSubscriptions(c server.ClientAuthentication, n int) {
	locked(c, func(client reflect.Value) { *field[int32](client, "msubs") = int32(n) })
}

// QueueMaxConnections queues the error with which the server refuses a connection at its limit.
// Closing the connection sends it.
func QueueMaxConnections(c server.ClientAuthentication) {
	line := []byte("-ERR '" + server.ErrTooManyConnections.Error() + "'\r\n")
	locked(c, func(client reflect.Value) {
		out := client.FieldByName("out")
		pending := field[net.Buffers](out, "nb")
		*pending = append(*pending, line)
		*field[int64](out, "pb") += int64(len(line))
	})
}
