package etcd

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	shortTTL  = 10 * time.Second
	jwtSecret = "a secret of more than thirty-two bytes"
)

// tokenServer has authentication enabled and issues tokens for shortTTL.
type tokenServer struct {
	*server                  // conn never logs in by itself
	root    *clientv3.Client // logs in again when it has to
	ctx     context.Context
}

// returned lets a test use a call's value in place: try(call()).must(t).
type returned[T any] struct {
	value T
	err   error
}

func try[T any](value T, err error) returned[T] { return returned[T]{value, err} }

func (r returned[T]) must(t *testing.T) T {
	t.Helper()
	if r.err != nil {
		t.Fatal(r.err)
	}
	return r.value
}

// withTokenServers runs a test on each kind: "etcd", or Kvorum with "simple" tokens or "jwt".
func withTokenServers(t *testing.T, test func(*testing.T, *tokenServer), kinds ...string) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			ctx := waittest.Context(t)
			s := &tokenServer{server: &server{name: kind, endpoint: startWithShortTTL(t, kind)}, ctx: ctx}
			s.connect(t)
			s.poll(t, func() bool { return try(s.client.RoleAdd(ctx, "root")).err == nil })
			for _, user := range []string{"root", "ann"} {
				try(s.client.UserAdd(ctx, user, user)).must(t)
				try(s.client.UserGrantRole(ctx, user, "root")).must(t)
			}
			try(s.client.AuthEnable(ctx)).must(t)
			s.root = try(clientv3.New(clientv3.Config{Endpoints: []string{s.endpoint}, Username: "root", Password: "root", Logger: zap.NewNop()})).must(t)
			defer s.root.Close()
			test(t, s)
		})
	}
}

func startWithShortTTL(t *testing.T, kind string) (endpoint string) {
	flags := []string{"--auth-token-ttl", strings.TrimSuffix(shortTTL.String(), "s")}
	path := filepath.Join(t.TempDir(), kind)
	switch kind {
	case "etcd":
		ports := harness.FreePorts(t, 2)
		startMember(t, kind, path, ports[0], ports[1], append(flags, "--initial-cluster", "default=http://"+ports[0])...)
		return ports[1]
	case "jwt":
		must.WriteFile(t, path, jwtSecret)
		flags = append(flags, "--jwt-key-file", path)
	}
	return harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true, NodeFlags: flags}).Etcd[0]
}

func (s *tokenServer) poll(t *testing.T, done func() bool) {
	t.Helper()
	if !wait.Poll(s.ctx, 100*time.Millisecond, done) {
		t.Fatal(s.ctx.Err())
	}
}

// login returns a token of ann that differs from the last: those of one second are equal.
func (s *tokenServer) login(t *testing.T, unlike string) (token string) {
	s.poll(t, func() bool {
		token = try(s.client.Authenticate(s.ctx, "ann", "ann")).must(t).Token
		return token != unlike
	})
	return token
}

func (s *tokenServer) with(token string) context.Context {
	return metadata.AppendToOutgoingContext(s.ctx, rpctypes.TokenFieldNameGRPC, token)
}

func (s *tokenServer) accepts(t *testing.T, token string) bool {
	t.Helper()
	_, err := pb.NewKVClient(s.conn).Range(s.with(token), &pb.RangeRequest{Key: []byte("a")})
	if err != nil && !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
		t.Fatal(err)
	}
	return err == nil
}

// passTTL calls use until a token's lifetime has passed, and etcd has had time to notice.
func (s *tokenServer) passTTL(t *testing.T, use func()) {
	end := time.Now().Add(shortTTL + 3*time.Second)
	s.poll(t, func() bool {
		use()
		return time.Now().After(end)
	})
}

func roundTrip[Req, Resp any](stream grpc.BidiStreamingClient[Req, Resp], req *Req) (*Resp, error) {
	_ = stream.Send(req) // Recv reports the cause
	return stream.Recv()
}

func createWatch(stream pb.Watch_WatchClient) error {
	r, err := roundTrip(stream, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}})
	if r.GetCanceled() {
		return errors.New(r.CancelReason)
	}
	return err
}

// Use over HTTP or on a stream extends a token, unless it is a JWT. An idle token expires.
func TestUseExtendsTokens(t *testing.T) {
	withTokenServers(t, func(t *testing.T, s *tokenServer) {
		idle := s.login(t, "")
		if !s.accepts(t, idle) {
			t.Fatal("a new token is refused")
		}
		overHTTP := s.login(t, idle)
		onStream := s.login(t, overHTTP)
		stream := try(pb.NewWatchClient(s.conn).Watch(s.with(onStream))).must(t)
		s.passTTL(t, func() {
			req := try(http.NewRequestWithContext(s.ctx, http.MethodPost, "http://"+s.endpoint+"/v3/kv/range", strings.NewReader(`{"key":"YQ=="}`))).must(t)
			req.Header.Set("Authorization", overHTTP)
			resp, err := http.DefaultClient.Do(req)
			must.OK(t, err)
			must.OK(t, errors.Join(resp.Body.Close(), createWatch(stream)))
		})
		got := [3]bool{s.accepts(t, idle), s.accepts(t, overHTTP), s.accepts(t, onStream)}
		if want := [3]bool{false, s.name != "jwt", s.name != "jwt"}; got != want {
			t.Errorf("valid when idle, used over HTTP, used on a stream: %v, want %v", got, want)
		}
	}, "etcd", "simple", "jwt")
}

// Calls outlive the token with which they began, but not a password change.
func TestCallsOutliveTokens(t *testing.T) {
	withTokenServers(t, func(t *testing.T, s *tokenServer) {
		first, second := try(s.root.Grant(s.ctx, 600)).must(t).ID, int64(try(s.root.Grant(s.ctx, 600)).must(t).ID)
		for _, key := range []string{"q/lock/0", "q/election/0"} {
			try(s.root.Put(s.ctx, key, "first", clientv3.WithLease(first))).must(t)
		}
		token := s.login(t, "")
		ctx, elections, acquired := s.with(token), v3electionpb.NewElectionClient(s.conn), make(chan error, 2)
		watches := try(pb.NewWatchClient(s.conn).Watch(ctx)).must(t)
		renewals := try(pb.NewLeaseClient(s.conn).LeaseKeepAlive(ctx)).must(t)
		leaders := try(elections.Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("q/election")})).must(t)
		go func() {
			acquired <- try(v3lockpb.NewLockClient(s.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("q/lock"), Lease: second})).err
		}()
		go func() {
			acquired <- try(elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("q/election"), Lease: second, Value: []byte("second")})).err
		}()
		try(leaders.Recv()).must(t)
		s.poll(t, func() bool { return try(s.root.Get(s.ctx, "q/", clientv3.WithPrefix())).must(t).Count == 4 })
		s.passTTL(t, func() {})
		if s.accepts(t, token) {
			t.Error("the idle token still starts calls")
		}

		try(s.root.Revoke(s.ctx, first)).must(t)
		renewal := &pb.LeaseKeepAliveRequest{ID: second}
		must.OK(t, errors.Join(<-acquired, <-acquired, createWatch(watches), try(roundTrip(renewals, renewal)).err))
		if leader := try(leaders.Recv()).must(t).Kv; string(leader.Value) != "second" {
			t.Errorf("observed %v", leader)
		}

		token = s.login(t, "")
		before := s.accepts(t, token)
		try(s.root.UserChangePassword(s.ctx, "ann", "new")).must(t)
		try(s.root.Put(s.ctx, "a", "secret")).must(t)
		if after := s.accepts(t, token); !before || after {
			t.Errorf("a token is valid before a password change: %v, and after: %v", before, after)
		}
		if r, err := watches.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("a watch after a password change: %v, %v", r, err)
		}
		if _, err := roundTrip(renewals, renewal); !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			t.Errorf("a renewal after a password change: %v", err)
		}
	}, "simple", "jwt")
}

// A third party's JWT expires on open streams too. Their client is told to reconnect.
func TestThirdPartyTokensExpire(t *testing.T) {
	withTokenServers(t, func(t *testing.T, s *tokenServer) {
		claims := jwt.MapClaims{"username": "ann", "revision": 100, "exp": time.Now().Add(shortTTL).Unix()}
		token := try(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))).must(t)
		stream := try(pb.NewWatchClient(s.conn).Watch(s.with(token))).must(t)
		must.OK(t, createWatch(stream))
		s.poll(t, func() bool { return !s.accepts(t, token) })
		if err := createWatch(stream); status.Code(err) != codes.Unavailable {
			t.Errorf("on the open stream: %v", err)
		}
		stream = try(pb.NewWatchClient(s.conn).Watch(s.with(token))).must(t)
		if err := createWatch(stream); err == nil || err.Error() != rpctypes.ErrGRPCInvalidAuthToken.Error() {
			t.Errorf("on a new stream: %v", err)
		}
	}, "jwt")
}
