package dev

import (
	"testing"

	"github.com/kvorum/kvorum/internal/system/freeport"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// No other cluster can take the ports of a node that has not started yet, or is down.
func TestPortsStayReserved(t *testing.T) {
	opts := options{dataDir: t.TempDir()}
	var other freeport.Set
	defer other.Close()
	for _, start := range []string{"first start", "restart"} {
		l, unlock, err := openLayout(opts)
		must.OK(t, err)
		must.OK(t, l.change(opts, 5))
		for i, p := range l.ports {
			for _, port := range []int{p.client, p.Peer, p.Route, p.Etcd} {
				if other.Reserve(port) == nil {
					t.Errorf("%s: port %d of %s is not reserved", start, port, name(i))
				}
			}
		}
		unlock()
	}
}

func TestSavedPortOfAnotherClusterIsReplaced(t *testing.T) {
	opts := options{dataDir: t.TempDir()}
	var other freeport.Set
	defer other.Close()
	l := open(t, opts)
	l.ports[0].Peer = must.In(t).Get(other.Choose())
	must.OK(t, l.save())
	if port := open(t, opts).ports[0].Peer; port == l.ports[0].Peer {
		t.Errorf("the node keeps port %d", port)
	}
}
