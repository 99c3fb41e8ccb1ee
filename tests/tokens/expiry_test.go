package tokens

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
)

func exists(path string) bool { return must.Err(os.Stat(path)) == nil }

// An access opens something with a token. It returns nil if that fails, and otherwise a function that
// waits for its end, and returns an error unless it has ended in the right way.
type access func(ctx context.Context, token string) (end func() error)

func TestAccessEndsWithTheToken(t *testing.T) {
	t.Parallel()
	a := issuertest.Start(t)
	c := start(t, 1, a.Entry("a"), "a:web")
	c.awaitKeys()
	holder := must.In(t).Get(c.root.NewSession(waittest.Context(t), client.SessionTTL(time.Hour)))
	must.In(t).Get(client.NewMutex(holder, "/shop/lock").Lock(waittest.Context(t)))

	accesses := map[string]access{"connection": c.connection, "session token": c.sessionToken, "session": c.session, "kvorum lock": c.lockCommand}
	for name := range c.gateways {
		accesses[name+"/watch"] = c.etcdWatch(name)
		accesses[name+"/keep-alive"] = c.etcdKeepAlive(name)
		accesses[name+"/waiting lock"] = c.etcdLock(name)
		accesses[name+"/clientv3"] = c.clientv3Watch(name)
	}
	results := make(chan struct{})
	for name, open := range accesses {
		go func() {
			defer func() { results <- struct{}{} }()
			// On a busy machine, a short token can expire before it is used.
			for life := 3 * time.Second; life < waittest.Timeout/2; life *= 2 {
				ctx, token := waittest.Context(t), a.Token("web", claims{"exp": time.Now().Add(life).Unix()})
				if end := open(ctx, token); end != nil {
					if err := errors.Join(end(), ctx.Err()); err != nil {
						t.Errorf("%s: %v", name, err)
					}
					return
				}
			}
			t.Errorf("%s: cannot be opened", name)
		}()
	}
	for range accesses {
		<-results
	}
}

// connection is closed without an error, after which stock clients would stop reconnecting.
func (c *cluster) connection(ctx context.Context, token string) func() error {
	closed := make(chan struct{})
	nc, err := nats.Connect(c.URLs[0], nats.Token(token), nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	if err != nil {
		return nil
	}
	return func() error {
		select {
		case <-closed:
		case <-ctx.Done():
		}
		if err := nc.LastError(); err != nil && strings.Contains(strings.ToLower(err.Error()), "auth") {
			return err
		}
		if _, err := nats.Connect(c.URLs[0], nats.Token(token), nats.Timeout(waittest.Timeout)); !errors.Is(err, nats.ErrAuthorization) {
			return errors.Join(errors.New("the connection was closed, but its token is not refused"), err)
		}
		return nil
	}
}

// session is lost, and names the login as the cause.
func (c *cluster) session(ctx context.Context, token string) func() error {
	cl, err := client.Connect(ctx, c.URLs[0], client.NATS(nats.Token(token)))
	if err != nil {
		return nil
	}
	c.t.Cleanup(cl.Close)
	s, err := cl.NewSession(ctx, client.SessionTTL(5*time.Second))
	if err != nil {
		return nil
	}
	return func() error {
		<-s.Done()
		return wantExpired(s.Err())
	}
}

func (c *cluster) lockCommand(_ context.Context, token string) func() error {
	out, _ := harness.Command(c.t, "kvorum", "--server", c.URLs[0], "--token-file", must.TempFile(c.t, "token", token),
		"lock", "--ttl", "5s", "/shop/job", "--", "sh", "-c", "echo began; exec sleep 3600").CombinedOutput()
	if !strings.Contains(string(out), "began") {
		return nil
	}
	return func() error { return wantExpired(errors.New(string(out))) }
}

// sessionToken is what a gateway gets for the token.
func (c *cluster) sessionToken(ctx context.Context, token string) func() error {
	secret := string(must.In(c.t).Get(os.ReadFile(c.Nodes[0].Flag("--secret-file"))))
	gateway := must.In(c.t).Get(client.Connect(ctx, c.URLs[0], client.NATS(nats.Token(api.SecretToken("gateway", secret)))))
	c.t.Cleanup(gateway.Close)
	session := new(kvpb.LoginResponse)
	get := func() error { return must.Err(gateway.Get(client.Acting(ctx, session.Token), key)) }
	if gateway.Call(client.Acting(ctx, token), api.SubjectLogin, &kvpb.LoginRequest{AcceptExpiring: true}, session) != nil || get() != nil {
		return nil
	}
	return func() error {
		wait.Poll(ctx, 50*time.Millisecond, func() bool { return errors.Is(get(), client.ErrUnauthenticated) })
		return nil
	}
}

func wantExpired(err error) error {
	if err == nil || !strings.Contains(err.Error(), "the token has expired") {
		return errors.Join(errors.New("it did not end for the token's expiry"), err)
	}
	return nil
}

func (c *cluster) etcdWatch(gateway string) access {
	return func(ctx context.Context, token string) func() error {
		stream := must.In(c.t).Get(pb.NewWatchClient(c.gateways[gateway]).Watch(as(ctx, token)))
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}}) // Recv reports a failure
		if created, err := stream.Recv(); err != nil || created.Canceled {
			return nil
		}
		return func() error { return wantExpired(must.Err(stream.Recv())) }
	}
}

func (c *cluster) etcdKeepAlive(gateway string) access {
	return func(ctx context.Context, token string) func() error {
		stream := must.In(c.t).Get(pb.NewLeaseClient(c.gateways[gateway]).LeaseKeepAlive(as(ctx, token)))
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: 1}) // Recv reports a failure
		if _, err := stream.Recv(); err != nil {
			return nil
		}
		return func() error { return wantExpired(must.Err(stream.Recv())) }
	}
}

func (c *cluster) etcdLock(gateway string) access {
	return func(ctx context.Context, token string) func() error {
		lease, err := pb.NewLeaseClient(c.gateways[gateway]).LeaseGrant(as(ctx, token), &pb.LeaseGrantRequest{TTL: 3600})
		if err != nil {
			return nil
		}
		_, err = v3lockpb.NewLockClient(c.gateways[gateway]).Lock(as(ctx, token), &v3lockpb.LockRequest{Name: []byte("/shop/lock"), Lease: lease.ID})
		if err != nil && strings.Contains(err.Error(), "invalid auth token") {
			return nil
		}
		return func() error { return wantExpired(err) }
	}
}

// clientv3Watch must tell its application of the end, and not reopen the stream for ever.
func (c *cluster) clientv3Watch(gateway string) access {
	return func(ctx context.Context, token string) func() error {
		cl := must.In(c.t).Get(clientv3.New(clientv3.Config{Endpoints: []string{c.gateways[gateway].Target()}, Token: token, Logger: zap.NewNop()}))
		c.t.Cleanup(func() { _ = cl.Close() })
		watch := cl.Watch(ctx, key, clientv3.WithCreatedNotify())
		if first := <-watch; !first.Created || first.Err() != nil {
			return nil
		}
		return func() error {
			if last := <-watch; last.Err() == nil {
				return errors.New("the watch has ended without an error")
			}
			return nil
		}
	}
}

func TestRemovingTheLastIssuer(t *testing.T) {
	t.Parallel()
	a := issuertest.Start(t)
	c := start(t, 1, a.Entry("a"), "a:web")
	c.awaitKeys()
	ctx, token := waittest.Context(t), a.Token("web", nil)
	c.wantAccess(token)
	connection := c.connection(ctx, token)
	var streams []func() error
	for name := range c.gateways {
		streams = append(streams, c.etcdWatch(name)(ctx, token))
	}

	must.WriteFile(t, c.issuers, "# no issuers\n")
	must.OK(t, errors.Join(connection(), ctx.Err()))
	for _, end := range streams {
		if err := end(); !strings.Contains(fmt.Sprint(err), "no longer accept the token") {
			t.Errorf("a watch has ended with: %v", err)
		}
	}
	for name, err := range c.get(token, key) {
		if err == nil {
			t.Errorf("%s: the token still works", name)
		}
	}
}
