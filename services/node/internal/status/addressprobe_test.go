package status

import (
	"net"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestAddressProbe(t *testing.T) {
	l := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
	dead, reserved, err := svc.ReserveFree()
	must.OK(t, err)
	defer func() { _ = reserved.Close() }()
	members := []*kvpb.Member{
		{Name: "a", Reachable: true, PeerAddress: l.Addr().String(), ClientAddress: dead},
		{Name: "down", PeerAddress: dead},
	}
	var p addressProber
	got := p.Probe(t.Context(), members, waittest.Timeout)
	if len(got) != 2 || got[0].Error != "" || got[1].Kind != "client" || !strings.Contains(got[1].Error, "refused") {
		t.Fatalf("got %v", got)
	}
	must.OK(t, l.Close())
	if got := p.Probe(t.Context(), members, waittest.Timeout); got[0].Error != "" {
		t.Errorf("a recent success was not reused: %v", got[0])
	}
}
