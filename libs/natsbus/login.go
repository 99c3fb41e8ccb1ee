package natsbus

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/usage"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/connections"
	"github.com/kvorum/kvorum/libs/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/natsbus/internal/flowcontrol"
	"github.com/kvorum/kvorum/libs/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// logins authenticates the connections to a server of the client bus. It keeps no state per connection: the
// server has its account and permissions.
type logins struct {
	cfg        *ClientConfig
	max        int    // connections
	password   string // of the internal users
	operator   string // the public key of nobody: see ClientBus.addAccounts
	srv        *server.Server
	reloader   natsx.Reloader
	leafs      *leafs.Guard
	refusals   refusalLog
	conns      *connections.Table
	uploads    *flowcontrol.Uploads
	prepared   chan struct{}              // closed when clients may enter: see ClientBus.prepareForClients
	route      atomic.Pointer[LocalRoute] // stored under mu
	eventRoute atomic.Pointer[LocalRoute]

	// mu ensures that a client admitted after a change of users was also checked after it. It is never held while
	// Login runs.
	mu       sync.Mutex
	revision uint64
	accounts map[string]*server.Account // of principals, by name: see ClientBus.ReleaseAccounts
	granted  map[string][]Client        // the grants of clients that may be connected, by principal
	own      map[uint64]bool            // the ids of connections that internal users have had

	admitConnection   func(principal string, open int) bool // see ClientBus.LimitConnections
	refusedConnection func(principal string)                // see ClientBus.OnConnectionLimit
}

func newLogins(cfg *ClientConfig, password string, connectionsMax int) (*logins, error) {
	operator, err := nkeys.CreateOperator()
	if err != nil {
		return nil, fmt.Errorf("create an operator key: %w", err)
	}
	key, err := operator.PublicKey()
	l := &logins{
		cfg: cfg, password: password, operator: key, accounts: map[string]*server.Account{}, granted: map[string][]Client{},
		own: map[uint64]bool{}, prepared: make(chan struct{}),
		max: connectionsMax,
	}
	l.uploads = flowcontrol.NewUploads(fair.UploadBytes(), l.backlog)
	return l, err
}

// backlog returns the most bytes that wait for one of this process's own connections, or for a route.
func (l *logins) backlog() int64 {
	l.mu.Lock()
	own := slices.Collect(maps.Keys(l.own))
	l.mu.Unlock()
	return natsx.Backlog(l.srv, own)
}

// ownPendingBytes replaces ClientPendingBytes for this process's own connections, since closing one loses
// the requests of all clients. It has room for what routes and leaf links deliver, which are never paused.
const ownPendingBytes = 256 << 20

// loginAttempts is how often Login is asked for one connection while the users change.
const loginAttempts = 5

// Check implements server.Authentication. The server calls it without locks on the connection's reading
// goroutine, when the client sends CONNECT. Each reload of its options also calls it for all connections, even
// those without CONNECT; those calls change nothing.
func (l *logins) Check(c server.ClientAuthentication) bool {
	if l.reloader.InReload() {
		return true
	}
	from := c.RemoteAddress()
	if c.Kind() != server.CLIENT && c.Kind() != server.LEAF || from == nil {
		return false
	}
	natsx.SetMaxControlLine(c, MaxControlLineBytes)
	natsx.DropTokenAsUser(c)
	if from.Network() == "pipe" && c.GetOpts().Token == "" { // only this process can open one
		in := l.admitInternal(c)
		natsx.SetMaxPayload(c, api.PayloadBytesCeiling)
		natsx.SetMaxPending(c, ownPendingBytes)
		return in
	}
	if l.cfg.Listen == "" {
		return false
	}
	<-l.prepared
	proof := l.credentials(c)
	for range loginAttempts {
		revision := l.revised()
		client, err := l.ask(proof)
		in := false
		if err == nil {
			in, err = l.enter(c, client, proof, revision)
		}
		if kind := api.KindOf(err); kind == api.KindUnavailable || kind == api.KindOverloaded {
			tellRefusal(c, err)
			break
		}
		if in && c.Kind() == server.LEAF && !l.leafs.Enter(c) {
			break
		}
		if in {
			l.conns.NoteGateway(c)
		}
		if in && !client.Expiry.IsZero() {
			l.closeAt(c, client.Expiry)
		}
		if in || err != nil {
			return in
		}
	}
	// Clients reconnect forever, except after two authorization errors.
	_ = l.srv.DisconnectClientByID(c.GetID()) // fails if it has left
	return false
}

// tellRefusal tells a client why its login cannot be checked now. Otherwise it sees only a closed
// connection, which looks like a rejected certificate. The limits of connections have NATS's own errors.
func tellRefusal(c server.ClientAuthentication, err error) {
	var refusal *api.Error
	if c.Kind() == server.CLIENT && errors.As(err, &refusal) && refusal != errNodeFull && refusal != errConnectionLimit {
		natsx.QueueError(c, errors.New(usage.LoginDeferred+strings.Join(strings.Fields(refusal.Message), " ")))
	}
}

var errNodeFull = api.Errorf(api.KindOverloaded, "the node is near its limit of connections")

// enter admits a client that Login has accepted, unless a limit refuses it, and reports the outcome
// to the client's Admitted. It returns false and no error if Login must be asked again.
func (l *logins) enter(c server.ClientAuthentication, client Client, proof Credentials, revision uint64) (in bool, err error) {
	report := client.Admitted
	client.Admitted = nil // the grants outlive the login, and must not keep its credentials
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

// withinShare reports whether the owner of a connection may have another, and otherwise tells the client why not.
func (l *logins) withinShare(c server.ClientAuthentication, client Client, proof Credentials) bool {
	if proof.Address == "pipe" { // this process takes no descriptor
		return true
	}
	owner, rank := flowcontrol.Owner{User: cmp.Or(proof.Proven, client.Name, client.Principal)}, flowcontrol.Ordinary
	if proof.Proven != "" {
		rank = flowcontrol.Service
	} else if client.Administrator {
		rank = flowcontrol.Administrator
	}
	if Anonymous(client.Principal) || rank != flowcontrol.Ordinary {
		owner.Host, _, _ = net.SplitHostPort(proof.Address)
		owner.Name = fmt.Sprintf("%.64s", c.GetOpts().Name)
	}
	if c.Kind() == server.CLIENT {
		l.uploads.Limit(c, owner, l.conns.Publishers.Of(c))
	}
	return l.conns.Owners.Admit(l.srv, c, owner, rank, l.max)
}

// reload changes the server's options.
func (l *logins) reload(opts *server.Options) error { return l.reloader.Reload(l.srv, opts) }

// credentials are what a client proves with its CONNECT.
func (l *logins) credentials(c server.ClientAuthentication) Credentials {
	opts := c.GetOpts()
	proof := Credentials{User: opts.Username, Password: opts.Password, Token: opts.Token, Address: c.RemoteAddress().String()}
	if opts.Nkey != "" && signed(opts.Nkey, opts.Sig, c.GetNonce()) {
		proof.Nkey = opts.Nkey
	}
	if state := c.GetTLSConnectionState(); state != nil && len(state.VerifiedChains) > 0 {
		proof.Certificate = userOf(state.VerifiedChains[0][0])
	}
	accepted := embedded.Secrets{Primary: l.cfg.Secret, Secondary: l.cfg.SecondarySecret}
	for _, principal := range []string{"system", "gateway"} {
		if accepted.Accept(opts.Token, func(secret string) string { return SecretToken(principal, secret) }) {
			proof.Proven, proof.Token = principal, ""
		}
	}
	return proof
}

// signed reports whether the client has the private key of an nkey.
func signed(nkey, signature string, nonce []byte) bool {
	sig, err := base64.RawURLEncoding.DecodeString(signature)
	if err != nil { // nats-py and nats.js use the standard alphabet, which nats-server accepts too
		sig, err = base64.StdEncoding.DecodeString(signature)
	}
	if err != nil || len(nonce) == 0 {
		return false
	}
	key, err := nkeys.FromPublicKey(nkey)
	return err == nil && key.Verify(nonce, sig) == nil
}

// userOf is the common name of a user's certificate. Those of nodes and gateways have a DNS
// name in the domain that does not exist; what they are called is no user's name.
func userOf(c *x509.Certificate) string {
	if slices.ContainsFunc(c.DNSNames, func(name string) bool { return strings.HasSuffix(name, ".kvorum") }) {
		return ""
	}
	return c.Subject.CommonName
}

// ask calls Login. Without one, it admits every client that presents no identity.
func (l *logins) ask(proof Credentials) (Client, error) {
	if l.cfg.Login != nil {
		return l.cfg.Login(proof)
	}
	if (proof.User != "" && proof.User != accounts.UserAnonymous) || proof.Password != "" || proof.Token != "" || proof.Proven != "" {
		return Client{}, api.Errorf(api.KindLoginFailed, "authentication is disabled on this server: connect without credentials")
	}
	return Client{}, nil
}

func (l *logins) revised() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.revision
}

// admit makes a connection the client's. It does nothing if the users were revised since
// the revision at which Login was asked.
func (l *logins) admit(c server.ClientAuthentication, client Client, revision uint64, silent []uint64) (bool, error) {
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
	if !slices.ContainsFunc(grants, func(g Client) bool { return equal(client, g) }) {
		l.granted[client.Principal] = append(grants, client)
	}
	return true, nil
}

func (l *logins) admitInternal(c server.ClientAuthentication) bool {
	opts := c.GetOpts()
	if !embedded.Equal(opts.Password, l.password) {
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

var _ embedded.Authenticator = (*logins)(nil)

// SetServer implements embedded.Authenticator.
func (l *logins) SetServer(srv *server.Server) {
	l.srv = srv
	l.conns = connections.New(srv, l.plainBacklog)
	l.leafs = leafs.NewGuard(srv)
	l.refusals.Logger, l.refusals.srv = &inboxGuard{l.leafs, l}, srv
	natsx.SetLogger(srv, &l.refusals)
}
