package embedded

import (
	"net/url"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// Only a name that the server would take for itself by mistake is exchanged: others are
// looked up again for each connection.
func TestNamesStay(t *testing.T) {
	for _, c := range []struct{ listen, route, want string }{
		{"127.0.0.2", "localhost:7000", "127.0.0.1:7000"},
		{"127.0.0.2", "localhost:7001", "localhost:7001"},
		{"127.0.0.1", "localhost:7000", "localhost:7000"},
		{"0.0.0.0", "localhost:7000", "localhost:7000"},
		{"127.0.0.2", "10.0.0.1:7000", "10.0.0.1:7000"},
	} {
		r := &url.URL{Host: c.route}
		opts := &server.Options{Cluster: server.ClusterOpts{Host: c.listen, Port: 7000}, Routes: []*url.URL{r}}
		nameNeighbours(opts)
		if r.Host != c.want {
			t.Errorf("%+v: %s", c, r.Host)
		}
	}
}

// A route stays as it is while its address does, whatever the name stands for meanwhile:
// the server would take another one for a new route, and cut the connection.
func TestRoutesStay(t *testing.T) {
	e := Server{Guard: &Guard{}}
	for _, listen := range []string{"127.0.0.2", "0.0.0.0"} {
		opts := &server.Options{Cluster: server.ClusterOpts{Host: listen, Port: 7000}}
		if err := e.Prepare(opts, []string{"localhost:7000"}); err != nil || opts.Routes[0].Host != "127.0.0.1:7000" {
			t.Errorf("%s: route to %v, %v", listen, opts.Routes, err)
		}
	}
}
