package logins

import (
	"net"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
)

func TestServedSubjects(t *testing.T) {
	var l Logins
	expect := func(when string, keyValue bool) {
		t.Helper()
		for subject, want := range map[string]bool{
			"kv.put.a": true, "kv.unknown": true, "$KV.files.a": keyValue, "$JS.other.API.INFO": false, "kvwatch.a": false, "files.a": false,
			"kv.history": false, "kv.history.a": false, "kv.admin.status.absent": false,
		} {
			if got := l.serves(subject); got != want {
				t.Errorf("%s, %s is served: %t, want %t", when, subject, got, want)
			}
		}
	}
	expect("without a route", false)
	conn, other := net.Pipe()
	defer other.Close()
	route := localroute.Start(conn, localroute.Config{Subjects: []string{"$KV.>", "$JS.API.>"}}, func(*localroute.Route) localroute.Handler { return nil })
	l.SetRoute(route)
	expect("with a route", true)
	route.Close()
	expect("after its end", false)
}
