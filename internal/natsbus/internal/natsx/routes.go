package natsx

import (
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// SetLogger installs a server's logger, and enables the debug messages that RouteRegistered needs. Call it before the server
// starts. It takes the lock of the server's log, so on a running server it could deadlock with a logger that is calling the
// server.
func SetLogger(srv *server.Server, log server.Logger) { srv.SetLoggerV2(log, true, false, false) }

var routeRegistered = regexp.MustCompile(` - Registering remote route %q`)

// RouteRegistered reports whether the format of a debug message is the one that follows a route's first INFO, and returns
// the id of the connection. The server logs it at both ends, before it reads a subscription or a message from the route.
func RouteRegistered(format string) (id uint64, ok bool) {
	if !routeRegistered.MatchString(format) {
		return 0, false
	}
	return RouteOf(format)
}

// RouteOf returns the id of the route connection that a message of the log is about.
func RouteOf(text string) (id uint64, ok bool) {
	_, labels, _ := strings.Cut(text, " - ")
	label, _, _ := strings.Cut(labels, " ")
	number, isRoute := strings.CutPrefix(label, "rid:")
	id, err := strconv.ParseUint(number, 10, 64)
	return id, isRoute && err == nil
}

// Route is an established route connection.
type Route struct {
	server.ClientAuthentication
	RemoteID, RemoteName string
	// NotExported are the subjects that the other server has said it does not export.
	NotExported []string
	configured  bool
}

// Routes returns a server's established route connections.
func Routes(srv *server.Server) (all []Route) {
	report, _ := srv.Routez(nil) // Routez never fails
	for _, v := range allRoutes(srv) {
		c := reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface().(server.ClientAuthentication)
		i := slices.IndexFunc(report.Routes, func(info *server.RouteInfo) bool { return info.Rid == c.GetID() })
		if i < 0 {
			continue // the route is newer than the report
		}
		info := report.Routes[i]
		r := Route{ClientAuthentication: c, RemoteID: info.RemoteID, RemoteName: info.RemoteName, configured: info.IsConfigured}
		if info.Export != nil {
			r.NotExported = info.Export.Deny
		}
		all = append(all, r)
	}
	return all
}

// StopRedialing keeps the server from redialing a route that it has only learned by gossip. It would otherwise redial without a
// pause, for as long as the other server accepts connections.
func (r Route) StopRedialing() {
	if r.configured {
		return
	}
	locked(r.ClientAuthentication, func(client reflect.Value) {
		route := client.FieldByName("route").Elem()
		*field[bool](route, "didSolicit"), *field[bool](route, "retry") = false, false
	})
}
