package session

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestConnectionOutlivesItsSessionWhileItIsHeld(t *testing.T) {
	v := newVisitor(kvorumtest.Start(t).Connect(), "alice")
	release := v.Hold()
	v.leave()
	must.In(t).Get(v.Put(t.Context(), "/k", nil))
	release()
	must.Equal(t, v.Conn().IsClosed(), true)
}

func TestSessionGetsNoFullAccessWhenAuthenticationIsDisabled(t *testing.T) {
	cluster := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/alice/"))
	vs := &Visitors{Connect: func(ctx context.Context, login ...nats.Option) (*client.Client, error) {
		return client.Connect(ctx, cluster.URL(), client.NATS(login...))
	}}
	defer vs.Close()
	ctx, r := waittest.Context(t), httptest.NewRequest(http.MethodGet, "/", nil)
	r.AddCookie(newCookie(r, must.In(t).Get(vs.begin(ctx, "alice", "secret")), 0))
	v := must.In(t).Get(vs.Of(ctx, r))
	reconnectAfter := func(change func()) {
		before := v.Conn().Stats().Reconnects
		change()
		waittest.Until(t, "a reconnect", func() bool { return v.Conn().Stats().Reconnects > before })
	}

	reconnectAfter(func() { must.OK(t, v.Conn().ForceReconnect()) })
	must.Equal(t, must.In(t).Get(vs.Of(ctx, r)), v)

	reconnectAfter(func() { must.In(t).Get(cluster.Client().ChangeUsers(ctx, client.DisableUsers())) })
	if _, err := vs.Of(ctx, r); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("the session after authentication was disabled: %v", err)
	}
}

func TestRefusedLoginEndsTheSessionAndItsConnection(t *testing.T) {
	cluster := kvorumtest.Start(t, kvorumtest.User("alice", "secret", "/alice/"))
	vs := &Visitors{Connect: func(ctx context.Context, login ...nats.Option) (*client.Client, error) {
		return client.Connect(ctx, cluster.URL(), client.NATS(login...))
	}}
	defer vs.Close()
	ctx, r := waittest.Context(t), httptest.NewRequest(http.MethodGet, "/", nil)
	r.AddCookie(newCookie(r, must.In(t).Get(vs.begin(ctx, "alice", "secret")), 0))
	v := must.In(t).Get(vs.Of(ctx, r))
	must.In(t).Get(cluster.Client().ChangeUsers(ctx, client.SetLogin(&client.Login{Name: "alice", Password: "another"})))
	waittest.Until(t, "the connection to close", v.Conn().IsClosed)
	if _, err := vs.Of(ctx, r); !errors.Is(err, client.ErrUnauthenticated) {
		t.Errorf("the session after its password has changed: %v", err)
	}
}
