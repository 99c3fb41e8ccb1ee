package tokens

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

type claims = issuertest.Claims

// wantRefusal checks that no API accepts a token, and that the log names the cause.
func (c *cluster) wantRefusal(token, cause string) {
	c.t.Helper()
	for name, err := range c.get(token, key) {
		if !errors.Is(err, client.ErrLoginFailed) && !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			c.t.Errorf("%s, %s: %v", cause, name, err)
		}
	}
	c.Nodes[0].AwaitLog(cause)
}

// padded returns the longest token of at most so many bytes.
func padded(issuer *issuertest.Issuer, bytes int) string {
	for n := (bytes - len(issuer.Token("web", nil))) * 3 / 4; ; n-- {
		if token := issuer.Token("web", claims{"groups": strings.Repeat("g", n)}); len(token) <= bytes {
			return token
		}
	}
}

func TestLogin(t *testing.T) {
	t.Parallel()
	a, b := issuertest.Start(t), issuertest.Start(t)
	c := start(t, 1, a.Entry("a")+b.Entry("b"), "a:web", "a:job")
	c.awaitKeys()
	ctx, token := waittest.Context(t), a.Token("web", nil)

	c.wantAccess(token)
	if out := c.kvorum(token, "auth", "status"); !strings.Contains(out, "a:web") {
		t.Errorf("auth status: %s", out)
	}
	for name, err := range c.get(token, "/ready") {
		if !errors.Is(err, client.ErrPermissionDenied) && !errors.Is(err, rpctypes.ErrGRPCPermissionDenied) {
			t.Errorf("%s, a key of others: %v", name, err)
		}
	}

	must.In(t).Get(must.In(t).Get(jetstream.New(c.root.Conn())).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "shop"}))
	bucket, err := must.In(t).Get(jetstream.New(connect.NATS(t, c.URLs[0], nats.Token(token)))).KeyValue(ctx, "shop")
	must.OK(t, err)
	must.In(t).Get(bucket.Put(ctx, "port", []byte("80")))
	if kv := must.In(t).Get(c.root.Get(ctx, "/shop/port")); kv.Author != "a:web" {
		t.Errorf("the author of a put in the KeyValue API is %q", kv.Author)
	}

	c.wantRefusal(a.Token("web", claims{"iss": "https://other.example"}), "is not in the issuers file")
	c.wantRefusal(a.Token("web", claims{"aud": "vault"}), "its audience")
	c.wantRefusal(a.TokenWith("web", nil, claims{"alg": "HS256"}), "its algorithm")
	c.wantRefusal(a.Token("web", claims{"exp": time.Now().Unix()}), "it expired")
	c.wantRefusal(a.Token("web", claims{"nbf": time.Now().Add(time.Hour).Unix()}), "not valid before")
	c.wantRefusal(a.Token("root", claims{"username": "root"}), `a:root\" does not exist`)
	c.wantRefusal(b.Token("web", nil), `b:web\" does not exist`)
	c.wantRefusal(b.Token("a:web", nil), "does not exist")

	c.wantAccess(padded(a, api.MaxTokenBytes))
	for name, err := range c.get(padded(a, api.MaxTokenBytes+4), key) {
		if !errors.Is(err, client.ErrLoginFailed) && (err == nil || !strings.Contains(err.Error(), "more than 16384 bytes")) {
			t.Errorf("%s, a token above the limit: %v", name, err)
		}
	}
	c.Nodes[0].AwaitLog("more than 16384")

	// Only CONNECT has room for a long token: other lines keep their limit.
	nc := connect.NATS(t, c.URLs[0], nats.Token(token), nats.NoReconnect())
	must.In(t).Get(nc.SubscribeSync("_INBOX." + strings.Repeat("x", natsbus.MaxControlLineBytes)))
	if nc.FlushWithContext(ctx) == nil {
		t.Error("a subject above the limit is accepted")
	}

	// A new password does not revoke the token, and the token cannot set one.
	must.In(t).Get(c.root.ChangeUsers(ctx, client.SetLogin(&client.Login{Name: "a:web", Password: "first"})))
	c.wantAccess(token)
	c.wantPasswordChange(token, "a:web", rpctypes.ErrGRPCPermissionDenied)
	must.In(t).Get(c.root.ChangeUsers(ctx, client.DeleteUser("a:web")))
	c.wantRefusal(token, "does not exist")

	// The node follows its file, and its status says which version is in effect.
	digest := c.AwaitStatus("a digest", c.root, 0, func(s *kvpb.StatusResponse) bool { return s.IssuersDigest != "" }).IssuersDigest
	must.WriteFile(t, c.issuers, a.Entry("a"))
	c.AwaitStatus("another digest", c.root, 0, func(s *kvpb.StatusResponse) bool { return s.IssuersDigest != digest })
	c.wantAccess(a.Token("job", nil))

	_, metrics := must.HTTPGet(t, c.metrics)
	for _, want := range []string{`kvorum_issuer_keys{issuer="a"} 1`, `kvorum_issuer_keys_age_seconds{issuer="a"}`, `kvorum_issuer_refresh_failures_total{issuer="a"} 0`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}

	// A token with the role root sets passwords. Another cannot, even while only the gateways still accept it.
	must.In(t).Get(c.root.ChangeUsers(ctx, client.AddUser(&client.Login{Name: "a:admin"}), client.GrantRole("a:admin", "root")))
	c.wantPasswordChange(a.Token("admin", nil), "a:job", nil)
	token = a.Token("job", nil)
	c.wantAccess(token)
	must.WriteFile(t, c.issuers, "[]")
	c.AwaitStatus("no issuers", c.root, 0, func(s *kvpb.StatusResponse) bool { return s.IssuersDigest == "" })
	c.wantPasswordChange(token, "a:job", rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCInvalidAuthToken) // the latter once they have noticed
}

// wantPasswordChange sets a user's password through both gateways, and expects one of the results.
func (c *cluster) wantPasswordChange(token, user string, want ...error) {
	c.t.Helper()
	for name, conn := range c.gateways {
		var err error
		c.Until("an answer", func(ctx context.Context) bool { // on a busy machine, hashing can outlast the request
			_, err = pb.NewAuthClient(conn).UserChangePassword(as(ctx, token), &pb.AuthUserChangePasswordRequest{Name: user, Password: "second"})
			return !errors.Is(err, rpctypes.ErrGRPCTimeout)
		})
		if !slices.ContainsFunc(want, func(one error) bool { return errors.Is(err, one) }) {
			c.t.Errorf("%s, a change of the password of %s: %v", name, user, err)
		}
	}
}

// A gateway of an earlier release would keep streams open after the expiry, so nodes accept no
// workload token from it: neither in an exchange, nor in a request.
func TestOldGateway(t *testing.T) {
	t.Parallel()
	a := issuertest.Start(t)
	c := start(t, 1, a.Entry("a"), "a:web")
	c.awaitKeys()
	secret := string(must.ReadFile(t, c.Nodes[0].Flag("--secret-file")))
	gateway := connect.Client(t, c.URLs[0], client.NATS(nats.Token(api.SecretToken("gateway", secret))))
	ctx := client.Acting(waittest.Context(t), a.Token("web", nil))
	if err := gateway.Call(ctx, api.SubjectLogin, &kvpb.LoginRequest{}, new(kvpb.LoginResponse)); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("the exchange: %v", err)
	}
	c.Nodes[0].AwaitLog("upgrade the gateway")
	if _, err := gateway.Get(ctx, key); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("a request: %v", err)
	}
}

func TestRestartWhileIssuerIsDown(t *testing.T) {
	t.Parallel()
	a := issuertest.Start(t)
	c := start(t, 3, a.Entry("a"), "a:web")
	token := a.Token("web", nil)
	for _, node := range c.Nodes {
		waittest.Until(t, "the saved keys", func() bool { return exists(node.Flag("--data-dir") + "/issuer-keys/a.json") })
	}
	a.Down.Store(true)
	harness.KillAll(c.Nodes)
	harness.StartAll(c.Nodes)
	c.awaitGateways()
	c.wantAccess(token)
	for i, node := range c.Nodes {
		node.AwaitLog("cannot fetch the keys")
		c.Until("a login", func(ctx context.Context) bool {
			cl, err := client.Connect(ctx, c.URLs[i], client.GivenServersOnly(), client.NATS(nats.Token(token)))
			if errors.Is(err, client.ErrLoginFailed) {
				t.Fatal(err)
			}
			if err == nil {
				defer cl.Close()
				_, err = cl.Get(ctx, key)
			}
			return err == nil
		})
	}

	// A token with a new key may be valid, so its client must not get an authorization error.
	a.Rotate()
	if _, err := nats.Connect(c.URLs[0], nats.Token(a.Token("web", nil))); err == nil || errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("a token with an unknown key: %v", err)
	}
}
