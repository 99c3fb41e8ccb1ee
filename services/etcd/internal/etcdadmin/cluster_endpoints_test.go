package etcdadmin

import (
	"context"
	"net"
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/test/bufconn"
)

// Clients are sent where they can get: where they have got already.
func TestClientURLs(t *testing.T) {
	tcp := peer.NewContext(t.Context(), &peer.Peer{LocalAddr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 7), Port: 2379}})
	memory := peer.NewContext(t.Context(), &peer.Peer{LocalAddr: bufconn.Listen(1).Addr()})
	called := func(ctx context.Context, pairs ...string) context.Context {
		return metadata.NewIncomingContext(ctx, metadata.Pairs(pairs...))
	}
	for _, c := range []struct {
		advertise []string
		ctx       context.Context
		want      string
	}{
		{[]string{"http://etcd:2379"}, tcp, "http://etcd:2379"},
		{nil, tcp, "http://10.0.0.7:2379"},
		{nil, memory, "http://[::]:2379"},
		{nil, called(tcp, ":authority", "gateways.example:80"), "http://gateways.example:80"}, // a port is forwarded
		{nil, called(tcp, ":authority", "socket"), "http://10.0.0.7:2379"},
		{nil, called(memory, ":authority", "gateway", "x-forwarded-host", "[fd00::7]:2379"), "http://[fd00::7]:2379"}, // JSON
		{[]string{"http://etcd:2379"}, called(tcp, ":authority", "10.0.0.9:1"), "http://etcd:2379"},
	} {
		s := &ClusterServer{Advertise: c.advertise, Address: "[::]:2379"}
		if got := s.clientURLs(c.ctx); !slices.Equal(got, []string{c.want}) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
