package etcd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// farListener makes its clients seem to be on another machine.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

func (c farConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: c.Conn.RemoteAddr().(*net.TCPAddr).Port}
}

// startFarGateway starts another gateway of a stack, and returns a stranger's connection to it.
func startFarGateway(t *testing.T, s *stack) *grpc.ClientConn {
	l := must.In(t).Get(net.Listen("tcp", "127.0.0.1:0"))
	waittest.Run(t, func(ctx context.Context) error {
		cfg := Config{NATS: s.nats, Key: testKey, Listen: "0.0.0.0:2379", ProgressInterval: time.Minute, Logger: slog.New(slog.DiscardHandler)}
		return serve(ctx, cfg, farListener{l})
	})
	conn := must.In(t).Get(grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true))))
	t.Cleanup(func() { conn.Close() })
	return conn
}

func withToken(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

// createWatch opens a stream, and returns the answer to its first watch.
func createWatch(ctx context.Context, conn *grpc.ClientConn) (pb.Watch_WatchClient, *pb.WatchResponse, error) {
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, nil, err
	}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}}) // Recv has the error
	resp, err := stream.Recv()
	return stream, resp, err
}

func TestProtectedModeRefusesEveryCall(t *testing.T) {
	t.Parallel()
	conn := startFarGateway(t, startStack(t))
	for name, ctx := range map[string]context.Context{"no token": testContext(t), "any token": withToken(testContext(t), "made-up")} {
		_, _, watchErr := createWatch(ctx, conn)
		for call, err := range map[string]error{
			"put":      must.Err(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("a")})),
			"range":    must.Err(pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")})),
			"add user": must.Err(pb.NewAuthClient(conn).UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root"})),
			"log in":   must.Err(pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"})),
			"lock":     must.Err(v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("a")})),
			"snapshot": must.Err(must.In(t).Get(pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})).Recv()),
			"watch":    watchErr,
		} {
			if !errors.Is(err, errProtected) {
				t.Errorf("%s with %s: %v", call, name, err)
			}
		}
	}
	must.OK(t, must.Err(grpc_health_v1.NewHealthClient(conn).Check(testContext(t), &grpc_health_v1.HealthCheckRequest{})))
}

func TestProtectedModeFollowsAuthentication(t *testing.T) {
	t.Parallel()
	s, ctx := startStack(t), testContext(t)
	conn := startFarGateway(t, s)
	addUsers(t, s.etcd)
	enable(t, s.etcd)
	put := func(ctx context.Context) error {
		return must.Err(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("b")}))
	}
	var root context.Context
	waittest.Until(t, "root to write", func() bool {
		login, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "root"})
		root = withToken(ctx, login.GetToken())
		return err == nil && put(root) == nil
	})
	must.Equal(t, text(put(ctx)), text(rpctypes.ErrGRPCUserEmpty))
	must.Equal(t, text(put(withToken(ctx, "made-up"))), text(rpctypes.ErrGRPCInvalidAuthToken))
	watch, created, err := createWatch(root, conn)
	must.OK(t, err)
	must.Equal(t, created.GetCanceled(), false)

	must.OK(t, must.Err(logIn(t, s.address, "root").AuthDisable(ctx)))
	must.Equal(t, text(put(ctx)), text(errProtected))
	must.Equal(t, text(put(withToken(ctx, "made-up"))), text(errProtected))
	must.Equal(t, text(must.Err(watch.Recv())), text(errProtected))
	must.Equal(t, text(put(root)), text(errProtected))
}

func TestProtectedModeFailsHealthChecks(t *testing.T) {
	t.Parallel()
	s := startStack(t)
	address := "http://" + startFarGateway(t, s).Target()
	for path, want := range map[string]int{"/health": 503, "/readyz": 503, "/livez": 200} {
		code, body := must.HTTPGet(t, address+path)
		must.Equal(t, code, want)
		must.Equal(t, strings.Contains(body, protectedText), want != http.StatusOK)
	}
	addUsers(t, s.etcd)
	enable(t, s.etcd)
	waittest.Until(t, "health", func() bool {
		code, _ := must.HTTPGet(t, address+"/health")
		return code == http.StatusOK
	})
}

func TestProtectedModeRefusesForwardedCalls(t *testing.T) {
	t.Parallel()
	s := startStack(t)
	for _, header := range []string{"X-Forwarded-For", "Forwarded"} {
		ctx := metadata.AppendToOutgoingContext(testContext(t), header, "192.0.2.9")
		_, err := pb.NewKVClient(s.etcd.ActiveConnection()).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
		must.Equal(t, text(err), text(errProtected))

		request := must.In(t).Get(http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+s.address+"/v3/kv/range", strings.NewReader(`{"key":"YQ=="}`)))
		request.Header.Set(header, "192.0.2.9")
		resp := must.In(t).Get(http.DefaultClient.Do(request))
		body := must.In(t).Get(io.ReadAll(resp.Body))
		must.OK(t, resp.Body.Close())
		must.Equal(t, strings.Contains(string(body), protectedText), true)
	}
}

func TestSidecarIsAStranger(t *testing.T) {
	guard := protection{on: true}
	for local, want := range map[string]bool{"127.0.0.1": false, "192.0.2.1": true} {
		from := &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 6)}, LocalAddr: &net.TCPAddr{IP: net.ParseIP(local)}}
		must.Equal(t, guard.appliesTo(peer.NewContext(t.Context(), from)), want)
	}
}

func TestListenerIsNoWeakerThanTheNodes(t *testing.T) {
	const exposed, tlsNodes, login = "0.0.0.0:2379", "nats://a:4222,tls://b:4222", "nats://app:password@a:4222"
	for name, c := range map[string]struct {
		cfg  Config
		want string // "" if the settings are accepted
	}{
		"login":                       {Config{Listen: exposed, NATS: login}, "--nats contains a login"},
		"login, anonymous allowed":    {Config{Listen: exposed, NATS: login, AllowAnonymous: true}, "--nats contains a login"},
		"login, on loopback":          {Config{Listen: "localhost:2379", NATS: login}, ""},
		"login, with certificates":    {Config{Listen: exposed, NATS: login, ClientCertAuth: true}, ""},
		"TLS dropped":                 {Config{Listen: ":2379", NATS: tlsNodes}, "--allow-plain"},
		"TLS dropped on purpose":      {Config{Listen: exposed, NATS: tlsNodes, AllowPlain: true}, ""},
		"TLS dropped on loopback":     {Config{Listen: "[::1]:2379", NATS: tlsNodes}, ""},
		"certificates dropped":        {Config{Listen: exposed, AllowPlain: true, natsCertificate: true}, "--may-differ client-cert-auth"},
		"certificates may be dropped": {Config{Listen: exposed, AllowPlain: true, natsCertificate: true, MayDiffer: []string{"client-cert-auth"}}, ""},
	} {
		if err := c.cfg.checkExposure(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
