package etcd

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/certs/authority"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/services/etcd/internal/etcdauth"
	"github.com/kvorum/kvorum/services/etcd/internal/mux"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// TestTLS: gRPC and HTTP share the port as without it, and a certificate is a login.
func TestTLS(t *testing.T) {
	t.Parallel()
	ca, err := authority.Create(t.TempDir(), false)
	must.OK(t, err)
	load := func(kind certs.Kind, name string, hosts ...string) *certs.Source {
		files, err := ca.Issue(authority.Request{Kind: kind, Name: name, Hosts: hosts}, true)
		must.OK(t, err)
		source, err := files.Load(slog.New(slog.DiscardHandler))
		must.OK(t, err)
		return source
	}
	server, err := load(certs.Gateway, "etcd-1", "127.0.0.1").ServerConfig(mux.Protocols...)
	must.OK(t, err)
	anns := load(certs.User, "ann").ClientConfig()
	nobodys := &tls.Config{RootCAs: anns.RootCAs}
	s := startStackWith(t, Config{TLS: server}, credentials.NewTLS(nobodys))
	addUsers(t, s.etcd)
	enable(t, s.etcd)

	dial := func(c *tls.Config) (*clientv3.Client, *grpc.ClientConn) {
		conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(credentials.NewTLS(c)))
		must.OK(t, err)
		t.Cleanup(func() { conn.Close() })
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + s.address}, TLS: c})
		must.OK(t, err)
		t.Cleanup(func() { client.Close() })
		return client, conn
	}
	ctx := testContext(t)
	ann, conn := dial(anns)
	_, stranger := dial(load(certs.User, "stranger").ClientConfig())
	if _, err := s.etcd.Get(ctx, "a"); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("without a certificate: %v", err)
	}
	if _, err := pb.NewKVClient(stranger).Range(ctx, &pb.RangeRequest{Key: []byte("a")}); !same(err, rpctypes.ErrGRPCPermissionDenied) {
		t.Errorf("with that of no user: %v", err)
	}
	if _, err := ann.Put(ctx, "a", "1"); err != nil {
		t.Errorf("ann writes: %v", err)
	}
	if _, err := ann.Put(ctx, "c", "1"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		t.Errorf("ann writes elsewhere: %v", err)
	}
	lease, err := ann.Grant(ctx, 600)
	must.OK(t, err)
	if _, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("a"), Lease: int64(lease.ID)}); err != nil {
		t.Errorf("ann locks: %v", err)
	}
	events(t, ann.Watch(ctx, "a", clientv3.WithRev(1)), 1)
	proxied := metadata.AppendToOutgoingContext(ctx, etcdauth.MetadataProxied, "application/json")
	if _, err := pb.NewKVClient(conn).Range(proxied, &pb.RangeRequest{Key: []byte("a")}); !same(err, rpctypes.ErrGRPCUserEmpty) {
		t.Errorf("a proxy with ann's certificate: %v", err)
	}
	if m, err := ann.MemberList(ctx); err != nil || m.Members[0].ClientURLs[0] != "https://"+s.address {
		t.Errorf("members: %v, %v", m, err)
	}

	checkProxy(t, s.address, anns)

	// As browsers and curl do, it could speak HTTP/2 as well.
	browser := &http.Client{Transport: &http.Transport{TLSClientConfig: anns, ForceAttemptHTTP2: true}}
	for path, want := range map[string]string{"/version": "3.7", "/v3/kv/range": "user name is empty"} {
		resp, err := browser.Post("https://"+s.address+path, "application/json", strings.NewReader(`{"key":"YQ=="}`))
		if path == "/version" {
			resp, err = browser.Get("https://" + s.address + path)
		}
		must.OK(t, err)
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.ProtoMajor != 2 || !strings.Contains(string(body), want) {
			t.Errorf("%s: %s, %v", path, body, err)
		}
	}
	if err := checkReady(ctx, s.address, nobodys); err != nil {
		t.Errorf("--check: %v", err)
	}
}

// checkProxy connects as HAProxy does, offering h2 and http/1.1, with the certificate of a user
// who may use the key "a".
func checkProxy(t *testing.T, address string, user *tls.Config) {
	ctx, config := testContext(t), user.Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	check, err := tls.Dial("tcp", address, config)
	must.OK(t, err)
	defer check.Close()
	if got := check.ConnectionState().NegotiatedProtocol; got != "h2" {
		t.Fatalf("a proxy gets %q", got)
	}
	_, _ = io.WriteString(check, "GET /version HTTP/1.0\r\n\r\n")
	if answer, _ := io.ReadAll(check); !strings.HasPrefix(string(answer), "HTTP/1.0 200") {
		t.Errorf("a health check in HTTP/1 after negotiating h2: %q", answer)
	}

	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	must.OK(t, err)
	defer conn.Close()
	if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)}); err != nil {
		t.Errorf("a put through a proxy: %v", err)
	}
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	must.OK(t, err)
	// A stream may receive more in all than one message may hold.
	create := &pb.WatchCreateRequest{Key: []byte("a"), Filters: make([]pb.WatchCreateRequest_FilterType, upstream.ReceiveBytesMax/4)}
	for range 6 {
		must.OK(t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
		if resp, err := watch.Recv(); err != nil || !resp.Created || resp.Canceled {
			t.Fatalf("a watch through a proxy: %v, %v", resp, err)
		}
	}
}
