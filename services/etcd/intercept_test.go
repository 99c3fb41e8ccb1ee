package etcd

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// Clients say in metadata which version they speak, and whether they want to hear
// at once that there is no leader.
func TestMetadata(t *testing.T) {
	t.Parallel()
	nodes := newFakeNodes(t)
	g := startGateway(t, nodes.url)
	health := grpc_health_v1.NewHealthClient(g.conn)
	version, leader := rpctypes.MetadataClientAPIVersionKey, rpctypes.MetadataRequireLeaderKey
	for _, c := range []struct {
		key, value string
		led        bool
		want       error
	}{
		{version, "3.7", true, nil},
		{leader, rpctypes.MetadataHasLeader, true, nil},
		{leader, "no", false, nil},
		{leader, rpctypes.MetadataHasLeader, false, rpctypes.ErrGRPCNoLeader},
	} {
		nodes.lead(map[bool]string{true: "node-2"}[c.led])
		waittest.Until(t, fmt.Sprintf("%s=%q with a leader %v: %v", c.key, c.value, c.led, c.want), func() bool {
			ctx := metadata.AppendToOutgoingContext(testContext(t), c.key, c.value)
			_, unary := health.Check(ctx, &grpc_health_v1.HealthCheckRequest{})
			stream, err := health.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
			if err == nil {
				_, err = stream.Recv()
			}
			return same(unary, c.want) && same(err, c.want)
		})
	}
}

// Clients of gRPC for Go do not send such a version.
func TestInvalidVersion(t *testing.T) {
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(rpctypes.MetadataClientAPIVersionKey, "\xff"))
	if _, err := new(interceptor).admit(ctx, "unary"); !same(err, rpctypes.ErrGRPCInvalidClientAPIVersion) {
		t.Error(err)
	}
}

// Streams that want a leader end when there has been none for a while; others do
// not, until the gateway stops.
func TestStreamsEnd(t *testing.T) {
	t.Parallel()
	nodes := newFakeNodes(t)
	g := startGateway(t, nodes.url)
	health := grpc_health_v1.NewHealthClient(g.conn)
	watch := func(pairs ...string) grpc_health_v1.Health_WatchClient {
		s, err := health.Watch(metadata.AppendToOutgoingContext(testContext(t), pairs...), &grpc_health_v1.HealthCheckRequest{})
		if err == nil {
			_, err = s.Recv()
		}
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	careless, careful := watch(), watch(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	nodes.lead("")
	if _, err := careful.Recv(); !same(err, rpctypes.ErrGRPCNoLeader) {
		t.Errorf("without a leader: %v", err)
	}
	// One that waits for its client is no exception.
	quiet, err := pb.NewLeaseClient(g.conn).LeaseKeepAlive(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the quiet stream", func() bool {
		return strings.Contains(metricsOf(t, g), `grpc_server_started_total{grpc_method="LeaseKeepAlive",grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"} 1`)
	})
	go g.stop()
	if _, err := quiet.Recv(); !same(err, rpctypes.ErrGRPCStopped) {
		t.Errorf("a quiet stream at the end: %v", err)
	}
	for err == nil { // that it does not serve any more comes first
		_, err = careless.Recv()
	}
	if !same(err, rpctypes.ErrGRPCStopped) {
		t.Errorf("at the end: %v", err)
	}
	g.stop()
}

// A gateway that stops lets a range finish, and begins nothing.
func TestStopLetsRangesFinish(t *testing.T) {
	s, client := new(streams), &stream{ctx: t.Context()}
	open := func(name string) *stream {
		one, err := s.open(t.Context(), client, false, &method{name: name})
		if err != nil {
			t.Fatal(err)
		}
		return one
	}
	list, watch := open("RangeStream"), open("Watch")
	s.end(rpctypes.ErrGRPCStopped, true)
	if list.ctx.Err() != nil || watch.ctx.Err() == nil {
		t.Errorf("the range: %v, the watch: %v", list.ctx.Err(), watch.ctx.Err())
	}
	if _, err := s.open(t.Context(), client, false, &method{}); !same(err, rpctypes.ErrGRPCStopped) {
		t.Errorf("another stream: %v", err)
	}
}

// While nobody wants to know whether there is a leader, no node is asked.
func TestNobodyAsks(t *testing.T) {
	nodes := newFakeNodes(t)
	g := startGateway(t, nodes.url)
	check := func() {
		t.Helper()
		if _, err := grpc_health_v1.NewHealthClient(g.conn).Check(testContext(t), &grpc_health_v1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	check()
	before := nodes.asked() // by the gateway's start
	for n := 1; n > 0; {
		for range 20 {
			check()
		}
		// Every client asks for the members now and then.
		last := before
		before = nodes.asked()
		if n = before - last; n > 2 {
			t.Fatalf("%d questions for nobody", n)
		}
	}
	ctx := metadata.AppendToOutgoingContext(testContext(t), rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	const calls = 1000
	for range calls {
		if _, err := pb.NewKVClient(g.conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")}); err != nil {
			t.Fatal(err)
		}
	}
	if n := nodes.asked() - before; n == 0 || n > calls/10 {
		t.Errorf("%d questions for %d calls", n, calls)
	}
}

// same tells whether a client got an error with its code and text.
func same(got, want error) bool {
	return status.Code(got) == status.Code(want) && (status.Code(want) == codes.OK || status.Convert(got).Message() == status.Convert(want).Message())
}
