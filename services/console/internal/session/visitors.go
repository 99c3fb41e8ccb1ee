package session

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/console/internal/health"
)

// Visitor holds a connection to the cluster. Each logged-in user's session has its own. While the cluster has no authentication,
// all anonymous browsers share one.
type Visitor struct {
	*client.Client
	UserName string // "" for the anonymous visitor
	Sampler  *health.Sampler

	holds   atomic.Int64  // the connection is closed when this falls below zero
	checked atomic.Uint64 // the number of reconnects at the last successful checkLogin
}

func newVisitor(c *client.Client, user string) *Visitor {
	return &Visitor{Client: c, UserName: user, Sampler: health.NewSampler(c)}
}

// Hold keeps the connection open until release is called, so that the end of the session does not stop an action halfway.
func (v *Visitor) Hold() (release func()) {
	v.holds.Add(1)
	return v.leave
}

// checkLogin returns ErrUnauthenticated if authentication has been disabled. The nodes then close the connection, and a node on
// the console's machine admits it again with full access. So checkLogin asks only after the connection was lost.
func (v *Visitor) checkLogin(ctx context.Context) error {
	connected, reconnects := v.Conn().IsConnected(), v.Conn().Stats().Reconnects
	if connected && reconnects == v.checked.Load() {
		return nil
	}
	status, err := v.AuthStatus(ctx)
	if err != nil {
		return err
	}
	if !status.GetEnabled() {
		return client.ErrUnauthenticated
	}
	v.checked.Store(reconnects)
	return nil
}

func (v *Visitor) leave() {
	if v.holds.Add(-1) < 0 {
		v.Sampler.Stop()
		v.Close()
	}
}

// Visitors holds the connections of all visitors.
type Visitors struct {
	// Connect opens a connection to the cluster, without a login unless the options have one.
	Connect func(context.Context, ...nats.Option) (*client.Client, error)
	// Anonymous admits visitors without a login while the cluster has no authentication.
	Anonymous bool
	// Hub says whether Connect leads to a NATS hub, and with which credentials.
	Hub svc.HubOptions

	sessions sessions[*Visitor]

	mu       sync.Mutex
	everyone *Visitor // the anonymous visitor; nil until a request comes without a session
}

// Anyone returns the anonymous visitor, or ErrUnauthenticated if a login is required.
func (vs *Visitors) Anyone(ctx context.Context) (*Visitor, error) {
	if !vs.Anonymous {
		return nil, client.ErrUnauthenticated
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone == nil {
		c, refused, err := vs.connect(ctx)
		if err != nil {
			return nil, err
		}
		v := newVisitor(c, "")
		vs.everyone = v
		context.AfterFunc(refused, func() { vs.Refused(v) })
	}
	return vs.everyone, nil
}

// connect opens a connection. The returned context ends when a server refuses that connection's login at a reconnect. The caller
// must then close it: the client would retry for ever, and get in again if the same login became valid once more.
func (vs *Visitors) connect(ctx context.Context, login ...nats.Option) (c *client.Client, refused context.Context, err error) {
	refused, refuse := context.WithCancel(context.Background())
	c, err = vs.Connect(ctx, append(login, nats.ReconnectErrHandler(func(_ *nats.Conn, err error) {
		if errors.Is(err, nats.ErrAuthorization) {
			refuse()
		}
	}))...)
	return c, refused, err
}

// Refused records that authentication was enabled, so later visitors must log in.
func (vs *Visitors) Refused(v *Visitor) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone == v {
		vs.everyone = nil
		v.leave()
	}
}

// begin begins a session of a user and returns its key. The session ends when the cluster no longer accepts the password.
func (vs *Visitors) begin(ctx context.Context, user, password string) (string, error) {
	if vs.Hub.Creds != "" { // the NATS hub would accept the console's own credentials, and ignore the password
		return "", api.Errorf(api.KindAuthNotEnabled, "the console has its own credentials")
	}
	if user == "" || password == "" { // a hub would log an empty user in as its no_auth_user
		return "", client.ErrLoginFailed
	}
	c, refused, err := vs.connect(ctx, nats.UserInfo(user, password))
	if err != nil {
		return "", err
	}
	status, err := c.AuthStatus(ctx)
	switch checked := c.Conn().AuthRequired(); {
	case err != nil:
	case checked && vs.Hub.OnHub(): // the hub has checked the login against its own users
	case !status.GetEnabled(): // nodes accept any login while authentication is disabled
		err = api.Errorf(api.KindAuthNotEnabled, "authentication is disabled")
	case !checked:
		err = errors.New("the console's NATS server does not require a login, so it may accept any password: connect the console to the nodes")
	}
	if err != nil {
		c.Close()
		return "", err
	}
	v := newVisitor(c, cmp.Or(status.GetUser(), user))
	key, ok := vs.sessions.begin(v)
	if !ok {
		v.leave()
		return "", errors.New("too many sessions: try again later")
	}
	context.AfterFunc(refused, func() { vs.sessions.end(key) })
	return key, nil
}

// Close ends all sessions and closes all connections.
func (vs *Visitors) Close() {
	vs.sessions.endAll()
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone != nil {
		vs.everyone.leave()
		vs.everyone = nil
	}
}
