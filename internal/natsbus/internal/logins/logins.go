// Package logins admits clients and leaf nodes to a server of the client bus, creates the accounts
// of their principals, and ends the connections whose permissions have changed.
package logins

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"
	"golang.org/x/time/rate"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/usage"
)

// Config says whom a server admits.
type Config struct {
	Listening           bool   // if false, only the internal users are admitted
	AllowAnonymous      bool   // see natsbus.ClientConfig
	OnlyLocalPages      bool   // the WebSocket port serves development on this machine, so no proxy is expected before it
	Password            string // the password of the internal users
	Secrets             embedded.Secrets
	InboxPrefixes       []string
	MaxControlLineBytes int32                                      // applies to a connection after its CONNECT
	Login               func(Credentials) (accounts.Client, error) // may be nil
}

// Logins authenticates the connections to a server of the client bus, and assigns each its account and permissions.
type Logins struct {
	Max         int    // the limit on the number of connections
	Operator    string // the public key of a NATS operator that signs nothing
	Uploads     *connections.Uploads
	Leafs       *leafs.Guard       // set by SetServer
	Connections *connections.Table // set by SetServer

	cfg           Config
	srv           *server.Server
	reloader      natsx.Reloader
	refusals      refusalLog
	expiries      expiries
	prepared      chan struct{}                    // closed when clients may enter: see Open
	route         atomic.Pointer[localroute.Route] // stored under mu
	nativeBacklog atomic.Pointer[func() int64]

	protectedLog rate.Sometimes // limits the log of refusals in protected mode

	// mu ensures that if a client is admitted after a change of users, its credentials were also checked after that change. mu is
	// never held while Login runs.
	mu       sync.Mutex
	revision uint64
	accounts map[string]*server.Account   // the NATS accounts of principals, by name: see ReleaseAccounts
	granted  map[string][]accounts.Client // the permissions given to clients that may still be connected, by principal
	refused  map[uint64]*refused          // refused subscriptions by connection id; may include closed connections
	own      map[uint64]bool              // the ids of connections that internal users have had

	admitConnection   func(principal string, open int) bool // see LimitConnections
	refusedConnection func(principal string)                // see OnConnectionLimit
}

// New returns a Logins. Clients wait at their login until Open is called.
func New(cfg Config, connectionsMax int) (*Logins, error) {
	operator, err := nkeys.CreateOperator()
	if err != nil {
		return nil, fmt.Errorf("create an operator key: %w", err)
	}
	key, err := operator.PublicKey()
	l := &Logins{
		cfg: cfg, Operator: key, accounts: map[string]*server.Account{}, granted: map[string][]accounts.Client{},
		refused: map[uint64]*refused{}, own: map[uint64]bool{}, prepared: make(chan struct{}), Max: connectionsMax,
		protectedLog: rate.Sometimes{Interval: time.Minute},
	}
	l.Uploads = connections.NewUploads(fair.UploadBytes(), l.backlog)
	return l, err
}

// Open lets clients enter.
func (l *Logins) Open() { close(l.prepared) }

// backlog returns the size of the longest queue that the server has for one of this process's own connections, or for a route.
func (l *Logins) backlog() int64 {
	l.mu.Lock()
	own := slices.Collect(maps.Keys(l.own))
	l.mu.Unlock()
	return natsx.Backlog(l.srv, own)
}

// ownPendingBytes is the slow consumer limit of this process's own connections. It is higher than the limit for clients, because
// closing such a connection loses the requests of all clients. The limit leaves room for the messages from routes and leaf links,
// which are not paused as clients are.
const ownPendingBytes = 256 << 20

// loginAttempts bounds the calls of Login for one connection. Login is called again if the users change during a call.
const loginAttempts = 5

// Check implements server.Authentication. When a client sends CONNECT, the server calls Check on the connection's reading
// goroutine, without holding locks. A reload of the server's options also calls Check for all connections, even those that have
// not sent CONNECT. Those calls change nothing.
func (l *Logins) Check(c server.ClientAuthentication) bool {
	if l.reloader.InReload() {
		return true
	}
	from := c.RemoteAddress()
	if (c.Kind() != server.CLIENT && c.Kind() != server.LEAF) || from == nil {
		return false
	}
	natsx.SetMaxControlLine(c, l.cfg.MaxControlLineBytes)
	natsx.DropTokenAsUser(c)
	if from.Network() == "pipe" && c.GetOpts().Token == "" { // only this process can open an in-process connection
		in := l.admitInternal(c)
		natsx.SetMaxPayload(c, api.PayloadBytesCeiling)
		natsx.SetMaxPending(c, ownPendingBytes)
		return in
	}
	if !l.cfg.Listening {
		return false
	}
	<-l.prepared
	proof := l.credentials(c, from)
	for range loginAttempts {
		revision := l.revised()
		client, err := l.ask(proof)
		if err == nil && client.Principal == "" {
			if refusal := l.checkAnonymous(c, proof); refusal != nil {
				l.refuseAnonymous(c, proof.Address, refusal)
				break
			}
		}
		in := false
		if err == nil {
			in, err = l.enter(c, client, proof, revision)
		}
		if kind := api.KindOf(err); kind == api.KindUnavailable || kind == api.KindOverloaded {
			tellRefusal(c, err)
			break
		}
		if in && c.Kind() == server.LEAF && !l.Leafs.Enter(c, accounts.AtLeaf(client), func() bool { return l.revised() != revision }) {
			break
		}
		if in {
			l.Connections.NoteGateway(c, client.Principal)
			l.expiries.set(l.srv, c, client.Expiry)
		}
		if in || err != nil {
			return in
		}
	}
	// Close without an authorization error: clients stop reconnecting after two of those.
	_ = l.srv.DisconnectClientByID(c.GetID()) // fails if the client has left
	return false
}

// tellRefusal tells a client why its login cannot be checked now. Otherwise the client would see only a closed connection, which
// looks like a rejected certificate. Refusals due to a connection limit are left out, because those get NATS's own errors.
func tellRefusal(c server.ClientAuthentication, err error) {
	var refusal *api.Error
	if c.Kind() == server.CLIENT && errors.As(err, &refusal) && refusal != errNodeFull && refusal != errConnectionLimit {
		natsx.QueueError(c, errors.New(usage.LoginDeferred+strings.Join(strings.Fields(refusal.Message), " ")))
	}
}

// enter admits a client that Login has accepted, unless a limit refuses it, and passes the outcome to client.Admitted. It returns
// false and no error if the users have changed, so that Login must be called again.
func (l *Logins) enter(c server.ClientAuthentication, client accounts.Client, proof Credentials, revision uint64) (in bool, err error) {
	report := client.Admitted
	client.Admitted = nil // client is kept in l.granted, and this closure would keep the credentials in memory
	if c.Kind() == server.LEAF {
		client = accounts.AtLeaf(client)
	}
	if l.withinShare(c, client, proof) {
		in, err = l.admitWithinLimit(c, client, revision)
	} else {
		err = errNodeFull
	}
	if report != nil && (in || err != nil) {
		report(err)
	}
	return in, err
}

// Reload changes the server's options.
func (l *Logins) Reload(opts *server.Options) error { return l.reloader.Reload(l.srv, opts) }

// ask calls Config.Login. If that function is nil, ask admits every client that presents no identity.
func (l *Logins) ask(proof Credentials) (accounts.Client, error) {
	if l.cfg.Login != nil {
		return l.cfg.Login(proof)
	}
	if (proof.User != "" && proof.User != accounts.UserAnonymous) || proof.Password != "" || proof.Token != "" || proof.Proven != "" {
		return accounts.Client{}, api.Errorf(api.KindLoginFailed, "authentication is disabled on this server: connect without credentials")
	}
	return accounts.Client{}, nil
}

func (l *Logins) revised() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.revision
}

// admit gives a connection the account and permissions in client. revision is the value of l.revision when Login was called. If
// the users have changed since that call, admit does nothing and returns false.
func (l *Logins) admit(c server.ClientAuthentication, client accounts.Client, revision uint64, silent []uint64) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.revision != revision {
		return false, nil
	}
	user, err := l.user(client, c.Kind() == server.LEAF)
	if err != nil {
		l.srv.Errorf("client of principal %q: %v", client.Principal, err)
		return false, err
	}
	if !l.withinConnectionLimit(c, client.Principal, user, silent) {
		return false, errConnectionLimit
	}
	l.reloader.Register(c, user)
	if c.Kind() == server.LEAF {
		natsx.SetMaxPayload(c, leafs.InboundBytesMax)
	}
	grants := l.granted[client.Principal]
	if !slices.ContainsFunc(grants, func(g accounts.Client) bool { return equal(client, g) }) {
		l.granted[client.Principal] = append(grants, client)
	}
	return true, nil
}

func (l *Logins) admitInternal(c server.ClientAuthentication) bool {
	opts := c.GetOpts()
	if !embedded.Equal(opts.Password, l.cfg.Password) {
		return false
	}
	user, err := accounts.Internal(l.srv, opts.Username)
	if err != nil {
		return false
	}
	l.mu.Lock()
	l.own[c.GetID()] = true
	l.mu.Unlock()
	l.reloader.Register(c, user)
	return true
}

var _ embedded.Authenticator = (*Logins)(nil)

// SetServer implements embedded.Authenticator.
func (l *Logins) SetServer(srv *server.Server) {
	l.srv = srv
	l.Connections = connections.NewTable(srv, l.PlainBacklog)
	l.Leafs = leafs.NewGuard(srv)
	l.refusals.Logger, l.refusals.srv = &inboxGuard{l.Leafs, l}, srv
	natsx.SetLogger(srv, &l.refusals)
}
