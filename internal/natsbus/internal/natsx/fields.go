package natsx

import (
	"crypto/tls"
	"net"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
)

// RouteConns returns the TLS connections of a server's established routes. nats-server has no API to
// close a route and no dialer option for routes, and a tls.Config never sees the connections that it dials.
func RouteConns(srv *server.Server) (conns []*tls.Conn) {
	for _, route := range allRoutes(srv) {
		mu := field[sync.RWMutex](route, "mu")
		mu.RLock()
		if conn, ok := (*field[net.Conn](route, "nc")).(*tls.Conn); ok {
			conns = append(conns, conn)
		}
		mu.RUnlock()
	}
	return conns
}

// ResetRoutePings makes the server forget the unanswered pings of each route for which the function alive returns true. alive
// gets the route's connection and the number of bytes queued for it, and is called under the route's lock.
func ResetRoutePings(srv *server.Server, alive func(conn net.Conn, backlog int64) bool) {
	for _, route := range allRoutes(srv) {
		mu := field[sync.RWMutex](route, "mu")
		mu.Lock()
		unanswered := field[int](route.FieldByName("ping"), "out")
		if *unanswered > 0 && alive(*field[net.Conn](route, "nc"), *field[int64](route.FieldByName("out"), "pb")) {
			*unanswered = 0
		}
		mu.Unlock()
	}
}

// allRoutes returns nats-server's private struct for each established route.
func allRoutes(srv *server.Server) []reflect.Value {
	var routes []reflect.Value
	s := reflect.ValueOf(srv).Elem()
	mu := field[sync.RWMutex](s, "mu")
	mu.RLock()
	for _, name := range []string{"routes", "accRoutes"} {
		for _, group := range s.FieldByName(name).Seq2() {
			for _, route := range group.Seq2() {
				if !route.IsNil() {
					routes = append(routes, route.Elem())
				}
			}
		}
	}
	mu.RUnlock()
	return routes
}

// Socket returns the network connection of a client or leaf node without its wrappers, or nil if it is closed.
func Socket(c server.ClientAuthentication) (conn net.Conn) {
	locked(c, func(client reflect.Value) {
		conn = *field[net.Conn](client, "nc")
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		conn = *unwrapped(&conn)
	})
	return conn
}

// SetMaxPayload sets the size of the largest message that one connection may send. The server has
// a single option for clients and leaf nodes.
func SetMaxPayload(c server.ClientAuthentication, bytes int32) {
	atomic.StoreInt32(field[int32](reflect.ValueOf(c).Elem(), "mpay"), bytes)
}

// infoReceived is the server's flag for a connection that has described itself with INFO.
const infoReceived = 1 << 1

// FreezeLeafInfo makes the server ignore the names in all further INFO messages of a leaf node.
func FreezeLeafInfo(c server.ClientAuthentication) {
	locked(c, func(client reflect.Value) {
		flags := writable(client, "flags")
		flags.SetUint(flags.Uint() | infoReceived)
	})
}

// locked calls f with nats-server's private struct for a connection, while it holds that struct's lock.
func locked(c server.ClientAuthentication, f func(client reflect.Value)) {
	client := reflect.ValueOf(c).Elem()
	mu := field[sync.RWMutex](client, "mu")
	mu.Lock()
	defer mu.Unlock()
	f(client)
}

// field returns the address of a struct's field. It panics unless the field has type T.
func field[T any](of reflect.Value, name string) *T {
	return writable(of, name).Addr().Interface().(*T)
}

func writable(of reflect.Value, name string) reflect.Value {
	f := of.FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}
