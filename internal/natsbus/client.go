package natsbus

import (
	"cmp"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/handover"
	"github.com/kvorum/kvorum/internal/natsbus/internal/logins"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
)

// ClientConfig says how a process joins the client bus.
type ClientConfig struct {
	Name string // unique on the client bus
	// Listen is where clients connect, host:port; port 0 is an ephemeral one.
	// Empty: nobody connects but this process.
	Listen      string
	Doors       Doors    // of clients that Listen is not for
	RouteListen string   // host:port for the other servers of the client bus
	Routes      []string // host:port of other servers to begin with, as for SetRoutes
	ClusterName string   // the same on all
	Secret      string   // the same on all; required
	Logger      *slog.Logger
	// SecondarySecret is also accepted from routes and clients, but never presented. It is
	// empty except during a rotation.
	SecondarySecret string
	// TLS is for clients, which may do without only where AllowPlain is set. RouteTLS is for
	// the connections among servers, to accept them and to open them; all servers have it or
	// none. Both may exchange their certificates through callbacks.
	TLS        *tls.Config
	AllowPlain bool
	RouteTLS   *tls.Config
	// AllowAnonymous admits every client that Login takes for anonymous. Otherwise such a client must connect from a loopback
	// address, or have a verified certificate or a token of the secret. At the WebSocket port, loopback counts only if all of
	// Doors.Origins are on loopback too.
	AllowAnonymous bool
	// MaxSubscriptions bounds those of one connection or leaf link; 0 is the constant of that name.
	MaxSubscriptions int
	// MaxRequestBytes determines the max_payload of clients: see api.PayloadBytes. The connections
	// of this process may send api.PayloadBytesCeiling, since other nodes may admit larger values.
	MaxRequestBytes int
	// InboxPrefixes are allowed besides _INBOX for clients that may see only some events. All
	// other clients, and leaf nodes, may use any.
	InboxPrefixes []string
	// Login says who a client is that connects with these credentials. Without it every
	// client is anonymous, and has no credentials.
	//
	// An error refuses the client, which does not come back after two of them. One of kind
	// api.KindUnavailable or api.KindOverloaded means "not now": the connection ends without
	// a reason, and the client tries again.
	//
	// Each connection is asked about on a goroutine of its own, and only that client waits:
	// so there are as many calls at the same time as clients connect. Login itself must limit
	// what it does at once and how many wait for that. It must answer within a second, since
	// stock clients give up after two, and is not told when a client has left. Close waits for it. While
	// users are revised, it may be asked several times about one connection.
	Login func(Credentials) (Client, error)
	// ElectionTimeout scales the timers of routes and handshakes; 0 is the default.
	ElectionTimeout time.Duration
	// Cluster, if not nil, keeps the servers of other clusters off the bus. SetRoutes announces its changes.
	Cluster identity.Source
}

// ClientBus is one server of the client bus. All methods may be called from
// any goroutine.
type ClientBus struct {
	server     *embedded.Server
	logins     *logins.Logins
	eventRoute atomic.Pointer[LocalRoute]
	interest   natsx.Interest     // in the clients' account
	handover   *handover.Handover // nil before SendClientsAway

	mu    sync.Mutex // held while the server's options change
	cfg   ClientConfig
	max   int          // connections
	conns []*nats.Conn // all that this process opened; nil once closed
	done  bool
	// required is set for good once users count: clients are told to log in. The server can
	// take that back only when it starts.
	required bool
}

// StartClient runs a server of the client bus; other servers that are not
// there yet are tried for ever. It fails within seconds when it cannot listen,
// naming the address.
func StartClient(cfg ClientConfig) (*ClientBus, error) {
	b := &ClientBus{cfg: cfg, max: connectionsMax(&cfg)}
	password := embedded.NewPassword()
	opts, err := b.options(password)
	if err == nil && cfg.Listen != "" {
		err = embedded.CheckFree("clients", cfg.Listen)
	}
	if err == nil {
		err = embedded.CheckFree("routes", cfg.RouteListen)
	}
	if err == nil {
		err = cfg.Doors.check()
	}
	if err == nil {
		b.server, err = embedded.Start(opts, cfg.Routes, embedded.NewLog(cfg.Logger, nil), password, &embedded.Guard{Source: cfg.Cluster})
	}
	if err == nil {
		err = b.prepareForClients()
	}
	if b.logins != nil {
		b.logins.Open()
	}
	if err != nil && b.server != nil {
		b.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("start the client bus: %w", err)
	}
	if cfg.Listen != "" {
		limit := cmp.Or(cfg.MaxSubscriptions, MaxSubscriptions)
		go connections.RunFlowControl(b.server.NATS, &b.logins.Connections.Owners, b.logins.Uploads.Reads, limit, max(limit, MaxSubscriptions)/inboxesPart)
	}
	if cfg.SecondarySecret != "" {
		b.server.Log.Warn("accepting two cluster secrets: remove the second line of --secret-file to complete the rotation")
	}
	return b, nil
}

// prepareForClients does what must precede the first login, but needs a running server.
func (b *ClientBus) prepareForClients() error {
	acc, err := b.server.NATS.LookupAccount(accounts.KV)
	if err != nil {
		return err
	}
	b.interest = natsx.InterestIn(acc)
	if b.cfg.Listen == "" {
		return nil
	}
	if err := b.primeReplies(); err != nil {
		return fmt.Errorf("make the first imported request: %w", err)
	}
	if err := b.announceLeafMaxPayload(); err != nil {
		return fmt.Errorf("announce the payload limit of leaf nodes: %w", err)
	}
	return nil
}

// options are those of the embedded server, apart from its routes, as of now; password
// is that of the internal users.
func (b *ClientBus) options(password string) (*server.Options, error) {
	cfg := &b.cfg
	if cfg.Secret == "" {
		return nil, embedded.ErrNoSecret
	}
	listen := cfg.Listen
	if listen == "" {
		listen = "127.0.0.1:0"
	}
	host, port, err := embedded.SplitListen(listen)
	if err != nil {
		return nil, err
	}
	routeHost, routePort, err := embedded.SplitListen(cfg.RouteListen)
	if err != nil {
		return nil, err
	}
	secrets := embedded.Secrets{Primary: cfg.Secret, Secondary: cfg.SecondarySecret}
	if b.logins == nil {
		b.logins, err = logins.New(logins.Config{
			Listening: cfg.Listen != "", AllowAnonymous: cfg.AllowAnonymous, Password: password, Secrets: secrets,
			InboxPrefixes: cfg.InboxPrefixes, MaxControlLineBytes: MaxControlLineBytes, Login: cfg.Login, OnlyLocalPages: cfg.Doors.onlyLocalPages(),
		}, cmp.Or(b.max, MaxConnections))
		if err != nil {
			return nil, err
		}
	}
	opts := &server.Options{
		ServerName: cfg.Name,
		Host:       host, Port: port,
		MaxConn: b.max, MaxSubs: cmp.Or(cfg.MaxSubscriptions, MaxSubscriptions),
		MaxPayload: int32(api.PayloadBytes(cfg.MaxRequestBytes)), MaxControlLine: connectLineBytesMax,
		MaxPending: ClientPendingBytes,
		// Who takes some of it in that time is slow, and who takes nothing is stuck.
		WriteDeadline: ClientWriteDeadline, WriteTimeout: server.WriteTimeoutPolicyRetry,
		PingInterval: 20 * time.Second, MaxPingsOut: 2,
		TLSConfig: cfg.TLS, AllowNonTLS: cfg.AllowPlain,
		LameDuckDuration: 2 * time.Hour, LameDuckGracePeriod: time.Hour, // see SendClientsAway
		NoSystemAccount: true, // nobody listens, and it takes a route connection of its own
		Cluster: server.ClusterOpts{
			Name: cfg.ClusterName,
			Host: routeHost, Port: routePort,
			Username: embedded.RouteUser, Password: embedded.RoutePassword("client", cfg.Secret),
			TLSConfig: cfg.RouteTLS,
			// The feed has a connection of its own, the clients what is left.
			NoAdvertise: true, PoolSize: 1, PinnedAccounts: []string{accounts.Feed},
		},
	}
	opts.MaxConnectLine = opts.MaxControlLine // with TrustedKeys, its default is 64 KiB
	opts.CustomRouterAuthentication = &embedded.RouteAuth{Bus: "client", Secrets: secrets}
	if err := cfg.Doors.open(opts, cfg.TLS); err != nil {
		return nil, err
	}
	embedded.SetTimeouts(opts, timing.Scale(cfg.ElectionTimeout), routePingsMax)
	return opts, b.addAccounts(opts)
}

// connectionsMax keeps descriptors for the rest of the process: a client that is refused
// tries another server, and a store that cannot open its files ends the node.
func connectionsMax(cfg *ClientConfig) int {
	const withReserve = MaxConnections + MaxConnections/(connections.ReservedPart-1)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return withReserve
	}
	left := files.Cur - min(files.Cur/2, keptDescriptors)
	if left >= withReserve {
		return withReserve
	}
	if cfg.Logger != nil && cfg.Listen != "" {
		cfg.Logger.Info("the open file limit restricts the number of client connections: raise it (ulimit -n, LimitNOFILE=, or ulimits: in a container) to allow more",
			"connections", left, "files", files.Cur)
	}
	return int(left)
}

// addAccounts defines who may connect and do what.
func (b *ClientBus) addAccounts(opts *server.Options) error {
	kv, feed := server.NewAccount(accounts.KV), server.NewAccount(accounts.Feed)
	opts.Accounts = []*server.Account{kv, feed}
	opts.CustomClientAuthentication, opts.AlwaysEnableNonce = b.logins, true
	// With an operator, the server leaves all accounts alone when its options change. This
	// one has signed nothing.
	opts.TrustedKeys = []string{b.logins.Operator}
	if b.cfg.Listen == "" {
		return nil
	}
	if !b.required {
		// Tells clients that they need no credentials; some send theirs only if they do. What
		// they may is for logins to decide.
		opts.Users, opts.NoAuthUser = []*server.User{{Username: accounts.UserAnonymous, Account: kv}}, accounts.UserAnonymous
	}
	if err := mapUnknown(kv); err != nil {
		return fmt.Errorf("map unknown operations: %w", err)
	}
	if err := accounts.Export(kv); err != nil {
		return fmt.Errorf("export to principals: %w", err)
	}
	return nil
}

// Service opens a connection of this process to the clients' account, to answer
// requests there and to publish. It may do all but ask for a principal, since who asks
// chooses the subject of the answer. Close closes it.
func (b *ClientBus) Service() (*nats.Conn, error) { return b.connect(accounts.UserService) }

// Delegate opens a connection of this process to the clients' account that may ask for a
// principal, on As(principal) + subject. Nothing must be answered with it: see Service.
// Close closes it.
func (b *ClientBus) Delegate() (*nats.Conn, error) { return b.connect(accounts.UserDelegate) }

// Internal opens a connection of this process to the account of the feed,
// which no client can reach and which has route connections of its own. Close
// closes it.
func (b *ClientBus) Internal() (*nats.Conn, error) { return b.connect(accounts.UserInternal) }

// InProcessConn implements nats.InProcessConnProvider, for clients in this process. They log
// in as all clients do, with a token, and Login is asked about them; without one they are
// refused. Their connections end with the server.
func (b *ClientBus) InProcessConn() (net.Conn, error) { return b.server.NATS.InProcessConn() }

func (b *ClientBus) connect(user string) (*nats.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.done {
		return nil, fmt.Errorf("client bus: closed")
	}
	nc, err := b.server.Connect(user, b.cfg.Name+" "+user)
	if err != nil {
		return nil, fmt.Errorf("client bus: %w", err)
	}
	b.conns = append(b.conns, nc)
	if err := nc.FlushTimeout(embedded.ConnectWithin); err != nil { // its own max_payload follows the handshake
		return nil, fmt.Errorf("client bus: %w", err)
	}
	return nc, nil
}

// At is what stands before the subject of a request that AnswerAt sends to a
// server's process.
func At(server string) string { return fmt.Sprintf("%s%x.", accounts.SubjectAt, server) }

// Relay returns a subject for messages to a relay in the process of a server. Only connections of Delegate may publish on it, and
// no client may subscribe to it.
func Relay(server, name string) string {
	return accounts.SubjectRelay + hex.EncodeToString([]byte(server)) + "." + name
}

// RelayServer returns the server in a subject that Relay has returned.
func RelayServer(subject string) string {
	token, _, _ := strings.Cut(strings.TrimPrefix(subject, accounts.SubjectRelay), ".")
	server, _ := hex.DecodeString(token) // any other subject names no server
	return string(server)
}

// AnswerAt has the server send requests on the subjects, which are those of known
// operations, that its own clients publish to the process of one server, on
// At(server) + subject, instead of to any subscriber anywhere; or, if server is
// empty, to any again. Those of principals arrive on At(server) + As(principal) + subject.
// Requests of other servers' clients stay as they are.
//
// That process must have subscribed to At(server) + subject and to At(server) + As("*") +
// subject and flushed that before, and must still answer what arrives there afterwards: a
// request that the server is just looking at may follow.
func (b *ClientBus) AnswerAt(subjects []string, server string) error {
	return b.mapRequests(subjects, atOrAny(server), atOrAny(server))
}

// mapRequests puts one prefix before the requests of anonymous clients, and another before those of principals.
func (b *ClientBus) mapRequests(subjects []string, ofAnonymous, ofPrincipals string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	acc, err := b.server.NATS.LookupAccount(accounts.KV)
	if err != nil {
		return fmt.Errorf("client bus: %w", err)
	}
	for _, subject := range subjects {
		for source, at := range map[string]string{subject: ofAnonymous, anyone + subject: ofPrincipals} {
			// A mapping that is there already is exchanged in its place.
			if err := acc.AddMapping(source, at+mapped(source)); err != nil {
				return fmt.Errorf("client bus: map %s: %w", source, err)
			}
		}
	}
	return nil
}

// SetRoutes says where the other servers of the bus are, each host:port; the server's
// own address may be among them. Until the next call the server connects to all of them
// and tries for ever. Connections to others that it had such a route to are closed; those
// that stay are left alone, as are clients, their subscriptions, and what AnswerAt set.
//
// It fails, and changes nothing, if an address is not host:port or the bus is closed.
func (b *ClientBus) SetRoutes(addresses []string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.setRoutes(addresses)
}

// setRoutes is SetRoutes while b.mu is locked.
func (b *ClientBus) setRoutes(addresses []string) error {
	if b.done {
		return fmt.Errorf("client bus: closed")
	}
	opts, err := b.options(b.server.Password)
	if err == nil {
		err = b.server.Prepare(opts, addresses)
	}
	if err == nil {
		b.cfg.Routes = slices.Clone(addresses)
		err = b.logins.Reload(opts)
		b.server.Guard.CheckRoutes()
	}
	if err != nil {
		return fmt.Errorf("set the routes of the client bus: %w", err)
	}
	return nil
}

// Interest reports whether this server knows of a subscription of the clients'
// account, anywhere on the bus, that a message on the subject would reach.
func (b *ClientBus) Interest(subject string) bool {
	acc, err := b.server.NATS.LookupAccount(accounts.KV)
	return err != nil || acc.SubscriptionInterest(subject)
}

// HasSubscription is like Interest, but ignores subscriptions with wildcards.
func (b *ClientBus) HasSubscription(subject string) bool { return b.interest.Literal(subject) }

// URL is where clients connect, nats://host:port. It is empty once SendClientsAway has closed the listener.
func (b *ClientBus) URL() string {
	if address := b.server.NATS.Addr(); address != nil {
		return "nats://" + address.String()
	}
	return ""
}

// RouteAddress is where the other servers of the bus connect, host:port.
func (b *ClientBus) RouteAddress() string { return b.server.NATS.ClusterAddr().String() }

// Routes is the number of other servers that this one is connected to.
func (b *ClientBus) Routes() int { return max(0, b.server.NATS.NumRemotes()-b.localRoutes()) }

// RouteSet is a number that is another one than at an earlier call if a route to
// another server was lost or came since; what was under way on a lost one may not
// have arrived.
func (b *ClientBus) RouteSet() uint64 {
	all, err := b.server.NATS.Routez(nil)
	if err != nil {
		return 0 // it is never refused without options
	}
	// A route's id is larger than those of all before it.
	var newest uint64
	for _, r := range all.Routes {
		newest = max(newest, r.Rid)
	}
	return newest<<16 | uint64(len(all.Routes))
}

// RouteIDs returns a number for each server to which this one has a route for its clients' messages, by the server's name. The
// number is not 0, and changes when the route is replaced.
func (b *ClientBus) RouteIDs() map[string]uint64 {
	all, err := b.server.NATS.Routez(nil)
	if err != nil {
		return nil // it is never refused without options
	}
	ids := map[string]uint64{}
	for _, r := range all.Routes {
		if r.Account == "" {
			ids[r.RemoteName] = max(ids[r.RemoteName], r.Rid)
		}
	}
	return ids
}

// Close closes all connections and stops the server. It returns within
// StopWithin, whatever hangs.
func (b *ClientBus) Close() {
	closed := embedded.Within(embedded.StopWithin, func() {
		b.closeOwn()
		b.server.Stop()
	})
	if !closed {
		b.server.Log.Error("client bus: timed out waiting for the server to stop", "waited", embedded.StopWithin)
	}
}

// closeOwn closes the connections of this process.
func (b *ClientBus) closeOwn() {
	b.mu.Lock()
	conns := b.conns
	b.conns, b.done = nil, true
	b.mu.Unlock()
	for _, nc := range conns {
		nc.Close()
	}
}
