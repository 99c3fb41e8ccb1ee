package console

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// visitor holds a connection to the cluster. Each logged-in user's session has its own. While the cluster has no authentication,
// all anonymous browsers share one.
type visitor struct {
	*client.Client
	user    string // "" for the anonymous visitor
	sampler *sampler
}

func newVisitor(c *client.Client, user string) *visitor {
	return &visitor{Client: c, user: user, sampler: newSampler(c)}
}

func (v *visitor) leave() {
	v.sampler.stop()
	v.Close()
}

// connect opens a connection, without a login unless options have one.
func (c *Config) connect(ctx context.Context, login ...nats.Option) (*client.Client, error) {
	opts := append([]nats.Option{nats.Name("kvorum-console " + api.SelfFailover)}, login...)
	if s := c.NATSCerts; s != nil {
		opts = append(opts, nats.Secure(s.ClientConfig()), nats.ClientTLSConfig(nil, s.Roots))
	} else if c.Nodes != nil {
		opts = append(opts, nats.ClientTLSConfig(nil, c.Nodes))
	}
	cl, err := client.Connect(ctx, c.NATS, append(c.Hub.Client(), client.Timeout(pageTimeout), client.NATS(opts...))...)
	switch {
	case len(login) == 0 && errors.Is(err, client.ErrLoginFailed):
		return nil, client.ErrUnauthenticated // the console's certificate is not a login
	case err == nil && c.NATSCerts != nil:
		go c.NATSCerts.WatchClient(cl.Conn())
	}
	return cl, err
}

// visitors holds the connections of all visitors.
type visitors struct {
	cfg      *Config
	sessions *sessions[*visitor]

	mu       sync.Mutex
	everyone *visitor // the anonymous visitor; nil until a request comes without a session
}

// anyone returns the anonymous visitor, or ErrUnauthenticated if a login is required.
func (vs *visitors) anyone(ctx context.Context) (*visitor, error) {
	if !vs.cfg.restricted() {
		return nil, client.ErrUnauthenticated
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone == nil {
		c, err := vs.cfg.connect(ctx)
		if err != nil {
			return nil, err
		}
		vs.everyone = newVisitor(c, "")
	}
	return vs.everyone, nil
}

// refused records that authentication was enabled, so later visitors must log in.
func (vs *visitors) refused(v *visitor) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone == v {
		vs.everyone = nil
		v.leave()
	}
}

// login begins a session of a user and returns its key.
func (vs *visitors) login(ctx context.Context, user, password string) (string, error) {
	if vs.cfg.Hub.Creds != "" { // the NATS hub would accept the console's own credentials, and ignore the password
		return "", api.Errorf(api.KindAuthNotEnabled, "the console has its own credentials")
	}
	if user == "" || password == "" { // a hub would log an empty user in as its no_auth_user
		return "", client.ErrLoginFailed
	}
	c, err := vs.cfg.connect(ctx, nats.UserInfo(user, password))
	if err != nil {
		return "", err
	}
	status, err := c.AuthStatus(ctx)
	switch checked := c.Conn().AuthRequired(); {
	case err != nil:
	case checked && vs.cfg.Hub.OnHub(): // the hub has checked the login against its own users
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
	return key, nil
}

func (vs *visitors) close() {
	vs.sessions.endAll()
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.everyone != nil {
		vs.everyone.leave()
		vs.everyone = nil
	}
}
