package natsbus

import (
	"crypto/tls"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// reverifyEvery is how often the certificates of established routes are verified again.
const reverifyEvery = time.Second

// reverifyRoutes closes the routes that verify no longer accepts, such as after their CA was
// removed, until the server stops. The server reconnects them with the current certificates.
func (e *embedded) reverifyRoutes(verify func(tls.ConnectionState) error) {
	for ; e.srv.Running(); time.Sleep(reverifyEvery) {
		for _, conn := range routeConns(e.srv) {
			if err := verify(conn.ConnectionState()); err != nil && conn.NetConn().Close() == nil {
				e.log.Info("closed a route", "remote", conn.RemoteAddr().String(), "reason", err)
			}
		}
	}
}

// routeConns returns the TLS connections of a server's established routes.
//
// It reads unexported fields, under their locks. nats-server has no API to close a route and no
// dialer option for routes, and a tls.Config never sees the connections that it dials.
// TestRemovedCAClosesRoutes fails if a new version changes these fields.
func routeConns(srv *server.Server) (conns []*tls.Conn) {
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
	for _, route := range routes {
		mu := field[sync.RWMutex](route, "mu")
		mu.RLock()
		if conn, ok := (*field[net.Conn](route, "nc")).(*tls.Conn); ok {
			conns = append(conns, conn)
		}
		mu.RUnlock()
	}
	return conns
}

// field returns the address of a struct's field. It panics unless the field has type T.
func field[T any](of reflect.Value, name string) *T {
	f := of.FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Interface().(*T)
}
